# Debian's Apache and PHP, with the configuration paths of the official image.
FROM debian:bookworm-slim
ENV PHP_INI_DIR=/usr/local/etc/php PHP_VERSION=8.2 APACHE_CONFDIR=/etc/apache2 APACHE_ENVVARS=/etc/apache2/envvars
RUN apt-get update \
 && apt-get install -y --no-install-recommends apache2 ca-certificates curl libapache2-mod-php php-cli php-curl php-mbstring php-xml xz-utils \
 && rm -rf /var/lib/apt/lists/* /var/www/html/* \
 && mkdir -p "$PHP_INI_DIR" \
 && mv /etc/php/$PHP_VERSION/apache2/conf.d "$PHP_INI_DIR/" \
 && for server in apache2 cli; do \
      rm -rf /etc/php/$PHP_VERSION/$server/conf.d /etc/php/$PHP_VERSION/$server/php.ini; \
      ln -s "$PHP_INI_DIR/conf.d" "$PHP_INI_DIR/php.ini" /etc/php/$PHP_VERSION/$server/; \
    done \
 && cp /usr/lib/php/$PHP_VERSION/php.ini-development /usr/lib/php/$PHP_VERSION/php.ini-production "$PHP_INI_DIR/" \
 && ln -s /usr/bin/php /usr/local/bin/php \
 && ln -sfT /dev/stderr /var/log/apache2/error.log && ln -sfT /dev/stdout /var/log/apache2/access.log \
 && ln -sfT /dev/stdout /var/log/apache2/other_vhosts_access.log \
 && chmod 1777 /var/www/html && chown www-data:www-data /var/www/html
COPY docker-php.conf /etc/apache2/conf-enabled/
COPY apache2-foreground docker-php-entrypoint docker-php-ext-install docker-php-ext-enable docker-php-ext-configure /usr/local/bin/
ENTRYPOINT ["docker-php-entrypoint"]
STOPSIGNAL SIGWINCH
WORKDIR /var/www/html
EXPOSE 80
CMD ["apache2-foreground"]
