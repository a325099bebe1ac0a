# Garage saves its peers only once a minute, so an earlier restart needs `bootstrap_peers`, and therefore fixed node keys.
# A key is a seed, here the padded host name, followed by its public key.
mkdir -p /data/meta
{
    printf %32s "$HOSTNAME"
    grep -oP "\w+(?=@$HOSTNAME)" /etc/garage.toml | tr a-f A-F | basenc --decode --base16
} > /data/meta/node_key
exec garage server
