// Where TernMQ deliberately differs from RabbitMQ. No check asks which broker it runs against: it reads a value here.

const isQuorum = (args) => args['x-queue-type'] === 'quorum'

const DIFFERENCES = {
  // TernMQ does not pretend to be another product. Its version names the RabbitMQ release that it matches.
  product: { ternmq: 'TernMQ', rabbitmq: 'RabbitMQ' },
  // The response to an unknown protocol header names 0-9-1. RabbitMQ names AMQP 1.0 with SASL.
  offeredHeader: { ternmq: 'AMQP\0\0\x09\x01', rabbitmq: 'AMQP\x03\x01\0\0' },
  // The specification allows 4,096. RabbitMQ 4.1 raised the bound, which broke older versions of amqplib.
  frameBytesMin: { ternmq: 4096, rabbitmq: 8192 },
  // One setting limits the messages of all protocols, and the error names it.
  bodyBytesMax: { ternmq: 4 * 2 ** 20, rabbitmq: 16 * 2 ** 20 },
  tooLargeText: { ternmq: /maxMessageSize/, rabbitmq: /larger than configured max size/ },
  // RabbitMQ returned with an empty quorum queue if it was killed directly after the declaration.
  newQueueDurableAfterMs: { ternmq: 0, rabbitmq: 3000 },
  // The other queues still get the message. RabbitMQ closes the connection with RESOURCE_ERROR.
  commitsWithoutDeletedQueue: { ternmq: true, rabbitmq: false },
  // RabbitMQ needs a plugin that is not part of its release.
  hasDelayedExchange: { ternmq: true, rabbitmq: false },
  // Celery raises the prefetch for each task that waits for its countdown. On RabbitMQ 4, such tasks stall the worker.
  appliesQosToRunningCelery: { ternmq: true, rabbitmq: false },
}

/** The values for `ternmq` or `rabbitmq`, by name. */
export function traitsOf(kind) {
  return Object.fromEntries(Object.entries(DIFFERENCES).map(([name, values]) => [name, values[kind]]))
}

/** What the differential test compares of a result. Each function gets the result, and facts about its queue. */
export const compared = {
  // RabbitMQ's quorum queues count each unacknowledged `basic.get` and each cancelled consumer with messages as a consumer.
  status: (status, { args }) => (isQuorum(args) ? { ...status, consumerCount: undefined } : status),
  // `get-ok` still counts expired messages directly behind its own: removing them first could need a read from the disk.
  got: (message, { mayHaveExpired }) => (mayHaveExpired ? { ...message, messageCount: undefined } : message),
  // Messages that are rejected together die in the order of their deliveries. RabbitMQ groups them by priority or consumer.
  rejected: (letters) => letters.toSorted((one, other) => one.body.localeCompare(other.body)),
  // The routing key is always first. RabbitMQ moves it if BCC repeats it.
  death: (death) => ({ ...death, 'routing-keys': death['routing-keys'].toSorted() }),
}

/**
 * Situations that the differential test avoids, by the arguments of the queue. Also, only queues without priorities
 * and without `drop-head` get messages with an `expiration` of 0: TernMQ finds an expired message at the head of each
 * priority at once, and it reports `expired` where RabbitMQ reports `maxlen` for an expired message.
 */
export const avoided = {
  // TernMQ offers a requeued message to a waiting consumer first. RabbitMQ drops it if the queue is full.
  requeueToConsumer: (args) =>
    (args['x-overflow'] ?? 'drop-head') === 'drop-head' &&
    Boolean(args['x-max-length'] ?? args['x-max-length-bytes']),
  // Each message returns to its original position. RabbitMQ's quorum queues redeliver in the order of the returns.
  severalRequeued: isQuorum,
}
