one() {
    export CATALINA_BASE=/tmp/tomcat CATALINA_HOME=/usr/share/tomcat10
    mkdir -p /tmp/tomcat/logs /tmp/tomcat/temp /tmp/tomcat/webapps/ROOT /tmp/tomcat/work /tmp/tomcat/conf
    cp /usr/share/tomcat10/etc/*.xml /usr/share/tomcat10/etc/*.properties /tmp/tomcat/conf/
    echo 'hi <%= new java.util.Random().nextInt() %>' >/tmp/tomcat/webapps/ROOT/index.jsp
    exec $CATALINA_HOME/bin/catalina.sh run
}
probe() { curl -fsS -m 3 http://one:8080/; }
