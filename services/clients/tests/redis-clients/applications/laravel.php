<?php

// This program queues Laravel jobs at one URL, runs a worker at another, and prints the outcome.

require 'Illuminate/Events/autoload.php';
require 'Illuminate/Queue/autoload.php';

use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Events\Dispatcher;
use Illuminate\Queue\{Capsule\Manager, Worker, WorkerOptions};
use Illuminate\Redis\RedisManager;

class PlannedFailure extends Exception {}

class Mail
{
    public static array $attempts = [];
    public static array $failed = [];

    public function fire($job, array $data): void
    {
        self::$attempts[$data['name']][] = $job->attempts();
        if ($job->attempts() <= $data['failures']) {
            throw new PlannedFailure();
        }
        $job->delete();
    }

    public function failed(array $data): void
    {
        self::$failed[] = $data['name'];
    }
}

/** Ends the program on an error that the worker would only log. */
class StrictHandler implements ExceptionHandler
{
    public function report(Throwable $error)
    {
        if ($this->shouldReport($error)) {
            throw $error;
        }
    }

    public function shouldReport(Throwable $error)
    {
        return !$error instanceof PlannedFailure;
    }

    public function render($request, Throwable $error)
    {
        throw $error;
    }

    public function renderForConsole($output, Throwable $error)
    {
        throw $error;
    }
}

$servers = ['producer' => ['url' => $argv[1]], 'worker' => ['url' => $argv[2]]];
$manager = new Manager();
$app = $manager->getContainer();
$events = $app->instance(Illuminate\Contracts\Events\Dispatcher::class, new Dispatcher($app));
$app->instance('redis', new RedisManager($app, 'phpredis', $servers));
foreach (array_keys($servers) as $name) {
    $manager->addConnection(['driver' => 'redis', 'connection' => $name, 'queue' => 'mails', 'block_for' => 1], $name);
}

$queue = $manager->getConnection('producer');
$queue->push(Mail::class, ['name' => 'Zoë/plain', 'failures' => 0]);
$queue->later(1, Mail::class, ['name' => 'delayed', 'failures' => 0]);
$queue->push(Mail::class, ['name' => 'flaky', 'failures' => 1]);
$queue->push(Mail::class, ['name' => 'broken', 'failures' => 3]);
$queued = $queue->size();

$worker = new Worker($manager->getQueueManager(), $events, new StrictHandler(), fn () => false);
while ($queue->size() > 0) {
    $worker->runNextJob('worker', 'mails', new WorkerOptions(sleep: 0, maxTries: 3));
}
echo json_encode(['queued' => $queued, 'attempts' => Mail::$attempts, 'failed' => Mail::$failed]);
