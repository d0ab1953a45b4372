<?php
// Uses PHP's extension stomp, and prints the bodies that it gets. Arguments: port, queue, ack mode, number of messages.
[, $port, $queue, $ack, $count] = $argv;
$stomp = new Stomp("tcp://127.0.0.1:$port", 'guest', 'guest');
$stomp->setReadTimeout(20);
$stomp->begin('t');
for ($n = 0; $n < $count; $n++) $stomp->send($queue, "m$n", ['transaction' => 't']);
$stomp->commit('t', ['receipt' => 'commit']);
$stomp->subscribe($queue, ['ack' => $ack, 'activemq.prefetchSize' => 1000, 'receipt' => 'subscribe']);
for ($n = 0; $n < $count && ($frame = $stomp->readFrame()); $n++) {
    echo $frame->body, ' ';
    if ($ack === 'client') $stomp->ack($frame, ['receipt' => "ack$n"]);
}
