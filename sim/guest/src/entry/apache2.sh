# Recreates the official image's single directory for Debian's binary, keeping the files and configuration mounted into
# it.
set -e
home=/usr/local/apache2
mkdir -p "$home/conf/extra" "$home/htdocs" "$home/cgi-bin" "$home/logs"
[ -e "$home/modules" ] || ln -s /usr/lib/apache2/modules "$home/modules"
# Debian's binary uses the second path if the configuration does not set one.
for types in "$home/conf/mime.types" "$home/mime.types"; do
    [ -e "$types" ] || ln -s /etc/mime.types "$types"
done
[ -n "$(ls "$home/htdocs")" ] || echo '<html><body><h1>It works!</h1></body></html>' > "$home/htdocs/index.html"
[ -f "$home/conf/httpd.conf" ] || cat > "$home/conf/httpd.conf" <<'END'
ServerRoot "/usr/local/apache2"
Listen 80
LoadModule mpm_event_module modules/mod_mpm_event.so
LoadModule authn_core_module modules/mod_authn_core.so
LoadModule authz_core_module modules/mod_authz_core.so
LoadModule mime_module modules/mod_mime.so
LoadModule autoindex_module modules/mod_autoindex.so
LoadModule dir_module modules/mod_dir.so
LoadModule alias_module modules/mod_alias.so
User www-data
Group www-data
DocumentRoot "/usr/local/apache2/htdocs"
DirectoryIndex index.html
<Directory />
    AllowOverride none
    Require all denied
</Directory>
<Directory "/usr/local/apache2/htdocs">
    Options Indexes FollowSymLinks
    Require all granted
</Directory>
ErrorLog /proc/self/fd/2
LogLevel warn
TypesConfig conf/mime.types
END
# Debian links these modules statically, so LoadModule lines for them would be errors.
inside='log_config|logio|unixd|version|watchdog|so'
sed -E "s/^([[:space:]]*LoadModule[[:space:]]+($inside)_module)/#\1/I" "$home/conf/httpd.conf" > "$home/conf/squall.conf"
program=$1
shift
exec "$program" -d "$home" -f conf/squall.conf "$@"
