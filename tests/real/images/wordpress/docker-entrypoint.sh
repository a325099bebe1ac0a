#!/bin/sh
# On first start, copies WordPress into the volume, with a configuration that reads WORDPRESS_* from the environment.
set -e
if [ "$1" = apache2-foreground ]; then
  if [ ! -e wp-includes/version.php ]; then cp -a /usr/src/wordpress/. .; fi
  if [ ! -s wp-config.php ]; then cp -p wp-config-docker.php wp-config.php; fi
fi
exec "$@"
