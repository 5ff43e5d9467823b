<?php
// Laravel's queue manager, without a connection yet; arguments: laravel.php.

use Illuminate\Bus\Dispatcher as Bus;
use Illuminate\Container\Container;
use Illuminate\Contracts\Bus\Dispatcher as BusContract;
use Illuminate\Contracts\Container\Container as ContainerContract;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Contracts\Events\Dispatcher as EventsContract;
use Illuminate\Events\Dispatcher as Events;
use Illuminate\Queue\Capsule\Manager;
use Illuminate\Queue\Connectors\RedisConnector;

require 'laravel.php';
require_once 'Illuminate/Bus/autoload.php';
require_once 'Illuminate/Events/autoload.php';
require_once 'Illuminate/Queue/autoload.php';

// What the worker reports.
class Log implements ExceptionHandler {
    public array $lines = [];

    public function report(Throwable $error) {
        $this->lines[] = get_class($error) . ': ' . $error->getMessage();
    }

    public function shouldReport(Throwable $error) {
        return true;
    }

    public function render($request, Throwable $error) {
        throw $error;
    }

    public function renderForConsole($output, Throwable $error) {
        throw $error;
    }
}

$container = Container::getInstance();
$events = new Events($container);
$container->instance(ContainerContract::class, $container);
$container->instance('events', $events);
$container->instance(EventsContract::class, $events);
$container->instance(BusContract::class, new Bus($container));
$queues = new Manager($container);
$queues->getQueueManager()->addConnector('redis', fn () => new RedisConnector($redis));
