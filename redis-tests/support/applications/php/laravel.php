<?php
// Laravel's parts as its application assembles them. The command line is <client> <port>; the client
// is phpredis or predis.

use Illuminate\Cache\RedisStore;
use Illuminate\Cache\Repository;
use Illuminate\Container\Container;
use Illuminate\Redis\RedisManager;

require_once 'Illuminate/Cache/autoload.php';
require_once 'Illuminate/Container/autoload.php';
require_once 'Illuminate/Redis/autoload.php';

const PATIENCE_S = 60;

function fail(string $what): never {
    fwrite(STDERR, "$what\n");
    exit(1);
}

// The result of $question, which is asked again while the server is away.
function ask(callable $question): mixed {
    $end = microtime(true) + PATIENCE_S;
    while (true) {
        try {
            return $question();
        } catch (RedisException | Predis\PredisException $error) {
            if (microtime(true) > $end) fail('no answer within ' . PATIENCE_S . " s: $error");
            usleep(10000);
        }
    }
}

function check(string $what, mixed $wanted, callable $question): void {
    $found = ask($question);
    if ($found != $wanted) {
        fail("$what: " . var_export($found, true) . ', not ' . var_export($wanted, true));
    }
}

// Lets the test kill a node, and returns when that is done.
function middle(): void {
    fwrite(STDOUT, "middle\n");
    fgets(STDIN);
}

$server = ['host' => '127.0.0.1', 'port' => (int) $argv[2]];
// As in a new application, the cache is in database 1.
$redis = new RedisManager(Container::getInstance(), $argv[1],
                          ['default' => $server, 'cache' => $server + ['database' => 1]]);
$cache = new Repository(new RedisStore($redis, 'shop', 'cache'));
