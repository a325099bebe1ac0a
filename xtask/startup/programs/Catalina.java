import jakarta.servlet.http.*;
import org.apache.catalina.startup.Tomcat;

/** Tomcat on port 8000. */
public class Catalina extends HttpServlet {
    @Override
    protected void doGet(HttpServletRequest request, HttpServletResponse response) {}

    public static void main(String[] args) throws Exception {
        var tomcat = new Tomcat();
        tomcat.setBaseDir("/tmp/squall-tomcat");
        tomcat.setPort(8000);
        tomcat.getConnector();
        var context = tomcat.addContext("", null);
        Tomcat.addServlet(context, "ok", new Catalina());
        context.addServletMappingDecoded("/", "ok");
        tomcat.start();
        tomcat.getServer().await();
    }
}
