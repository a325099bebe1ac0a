<?php
// Servers come from PMA_HOSTS or PMA_HOST. Default: `db`.
$cfg['blowfish_secret'] = str_repeat('not a secret ', 3);
$cfg['AllowArbitraryServer'] = (bool) getenv('PMA_ARBITRARY');
foreach (explode(',', getenv('PMA_HOSTS') ?: getenv('PMA_HOST') ?: 'db') as $i => $host) {
    $cfg['Servers'][$i + 1] = [
        'host' => $host,
        'port' => getenv('PMA_PORT') ?: '',
        'auth_type' => getenv('PMA_USER') ? 'config' : 'cookie',
        'user' => getenv('PMA_USER') ?: '',
        'password' => getenv('PMA_PASSWORD') ?: '',
    ];
}
