<?php
// A persistent connection belongs to the worker process and outlives the request.
$database = new PDO('pgsql:host=db', 'postgres', options: [PDO::ATTR_PERSISTENT => true, PDO::ATTR_TIMEOUT => 2]);
echo $database->query('INSERT INTO visits DEFAULT VALUES RETURNING id')->fetchColumn();
