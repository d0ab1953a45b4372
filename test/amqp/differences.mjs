// Where TernMQ deliberately differs from RabbitMQ. No check asks which broker it runs against: it reads a value here.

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
  // RabbitMQ needs a plugin that is not part of its release.
  hasDelayedExchange: { ternmq: true, rabbitmq: false },
  // Celery raises the prefetch for each task that waits for its countdown. On RabbitMQ 4, such tasks stall the worker.
  appliesQosToRunningCelery: { ternmq: true, rabbitmq: false },
}

/** The values for `ternmq` or `rabbitmq`, by name. */
export function traitsOf(kind) {
  return Object.fromEntries(Object.entries(DIFFERENCES).map(([name, values]) => [name, values[kind]]))
}
