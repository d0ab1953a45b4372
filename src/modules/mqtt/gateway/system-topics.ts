import { MqError } from '../../../base/errors.ts'
import { RELEASE } from '../../../base/release.ts'
import type { Broker } from '../../../broker/broker.ts'
import { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import { mqttModel } from '../model/mqtt-model.ts'
import { SESSION_FORMAT } from '../model/types/names.ts'

/** Publishes the common values of Mosquitto's `$SYS/broker` as retained messages, when they have changed. */
export class SystemTopics {
  readonly #broker: Broker
  readonly #published = new Map<string, string | number>()
  #ticks = 0

  constructor(broker: Broker) {
    this.#broker = broker
  }

  tick(intervalSeconds: number): void {
    const { host, queues } = this.#broker
    if (intervalSeconds === 0 || !queues.isServing || this.#ticks++ % intervalSeconds > 0) return
    for (const [name, value] of Object.entries(valuesOf(this.#broker)))
      try {
        if (value !== this.#published.get(name)) this.#publish(name, value)
      } catch (error) {
        if (!(error instanceof MqError)) throw error
        host.log.debug({ name, error: error.message }, 'could not queue a value of $SYS; retrying')
      }
  }

  /** Forgets the published values. Called when the sessions' state was reset. */
  reset(): void {
    this.#published.clear()
    this.#ticks = 0
  }

  #publish(name: string, value: string | number): void {
    const message = new QueueMessage()
    message.format = SESSION_FORMAT
    message.key = `$SYS/broker/${name}`
    message.setBody(Buffer.from(String(value)))
    this.#broker.feature(mqttModel).sessions.announce(message)
    this.#published.set(name, value)
  }
}

function valuesOf(broker: Broker): Record<string, string | number> {
  const { host } = broker
  const {
    sessions: { counts, totals },
  } = broker.feature(mqttModel)
  const { startedMs } = broker.lifecycle
  return {
    version: `TernMQ version ${RELEASE.version}`,
    uptime: `${Math.floor((host.clock.nowMs() - startedMs) / 1000)} seconds`,
    'clients/connected': counts.connected,
    'clients/disconnected': counts.sessions - counts.connected,
    'clients/expired': totals.expiredSessions,
    'clients/total': counts.sessions,
    'messages/received': totals.received,
    'messages/sent': totals.sent,
    'publish/bytes/received': totals.receivedBytes,
    'publish/bytes/sent': totals.sentBytes,
    'publish/messages/dropped': Object.values(totals.dropped).reduce((sum, count) => sum + count),
    'publish/messages/received': totals.received,
    'publish/messages/sent': totals.sent,
    'retained messages/count': counts.retained,
    'subscriptions/count': counts.subscriptions,
  }
}
