one() {
    mkdir -p /tmp/db
    printf 'include /etc/ldap/schema/core.schema\nmodulepath /usr/lib/ldap\nmoduleload back_mdb\npidfile /tmp/pid\ndatabase mdb\nmaxsize 1000000\nsuffix "dc=a"\nrootdn "cn=root,dc=a"\nrootpw x\ndirectory /tmp/db\n' >/tmp/conf
    exec slapd -d 0 -f /tmp/conf -h ldap://0.0.0.0/
}
probe() {
    printf 'dn: dc=a\nobjectClass: dcObject\nobjectClass: organization\ndc: a\no: a\n' | ldapadd -c -x -H ldap://one -D cn=root,dc=a -w x -o nettimeout=3 2>/dev/null
    ldapsearch -x -H ldap://one -o nettimeout=3 -b dc=a -LLL o | grep 'o: a'
}
