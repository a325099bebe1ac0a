# Debian's WordPress, staged in /usr/src/wordpress as in the official image.
FROM php:apache
RUN apt-get update \
 && apt-get install -y --no-install-recommends php-bcmath php-gd php-intl php-mysql php-zip wordpress wordpress-theme-twentytwentythree \
 && rm -rf /var/lib/apt/lists/* /var/www/html/* \
 && cp -rL /usr/share/wordpress /usr/src/wordpress && rm -f /usr/src/wordpress/wp-config.php \
 && a2enmod rewrite expires remoteip \
 && chown -R www-data:www-data /usr/src/wordpress
VOLUME /var/www/html
COPY --chown=www-data:www-data wp-config-docker.php /usr/src/wordpress/
COPY docker-entrypoint.sh /usr/local/bin/
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["apache2-foreground"]
