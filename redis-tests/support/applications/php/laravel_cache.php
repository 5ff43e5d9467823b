<?php
// Laravel's cache, its locks and its limits of rates; arguments: laravel.php. Says "middle" when it is
// half through, and waits for a line.

use Illuminate\Cache\RateLimiter;

require 'laravel.php';

const USERS = 200;

$page = ['title' => "caf\u{e9}\0\r\n", 'parts' => [1, 2.5, null], 'text' => str_repeat('x', 200000)];
ask(fn () => $cache->put('page', $page, 600));
for ($user = 0; $user < USERS; ++$user) ask(fn () => $cache->forever("user/$user", $user));
check('a value that is computed once', 1, fn () => $cache->remember('once', 600, fn () => 1));
check('the same again', 1, fn () => $cache->remember('once', 600, fn () => 2));
$lock = $cache->lock('stock', 600);
check('a free lock', true, fn () => $lock->get());

middle();
check('a page', $page, fn () => $cache->get('page'));
check('several values', ['user/7' => 7, 'user/8' => 8, 'nobody' => null],
      fn () => $cache->many(['user/7', 'user/8', 'nobody']));
check('a value that is there', false, fn () => $cache->add('user/7', 'another', 600));
ask(fn () => $cache->putMany(['visits' => 5, 'sales' => 2], 600));
check('one more', 6, fn () => $cache->increment('visits'));
check('three less', -1, fn () => $cache->decrement('sales', 3));
check('a value that is taken', 6, fn () => $cache->pull('visits'));
check('a value that was taken', null, fn () => $cache->get('visits'));

check('a lock of another', false, fn () => $cache->lock('stock', 600)->get());
check('its release by another', false, fn () => $cache->restoreLock('stock', 'another')->release());
check('its release by its owner', true,
      fn () => $cache->restoreLock('stock', $lock->owner())->release());
check('the lock afterwards', true, fn () => $cache->lock('stock', 600)->get());

ask(fn () => $cache->tags(['people', 'artists'])->put('Ann', 'paints', 600));
ask(fn () => $cache->tags(['people'])->forever('Bob', 'cooks'));
check('a tagged value', 'paints', fn () => $cache->tags(['people', 'artists'])->get('Ann'));
ask(fn () => $cache->tags('artists')->flush());
check('a tag without values', null, fn () => $cache->tags(['people', 'artists'])->get('Ann'));
check('another tag', 'cooks', fn () => $cache->tags(['people'])->get('Bob'));

$limiter = new RateLimiter($cache);
$attempt = fn () => $limiter->attempt('login', 2, fn () => 'in', 600);
check('two attempts', ['in', 'in', false], fn () => [$attempt(), $attempt(), $attempt()]);
$mail = fn () => $redis->connection()->throttle('mail')->allow(2)->every(600)->block(0)
    ->then(fn () => 'sent', fn () => 'later');
check('two mails', ['sent', 'sent', 'later'], fn () => [$mail(), $mail(), $mail()]);
$print = fn (callable $then) => $redis->connection()->funnel('printer')->limit(1)->block(0)
    ->then($then, fn () => 'busy');
check('one printer', 'busy', fn () => $print(fn () => $print(fn () => 'two at once')));

ask(fn () => $cache->flush());
check('nothing', null, fn () => $cache->get('page'));
