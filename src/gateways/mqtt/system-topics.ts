import { RELEASE } from '../../base/release.ts'
import type { Broker } from '../../broker/broker.ts'
import { QueueMessage } from '../../broker/queues/model/queue-message.ts'
import { SESSION_FORMAT } from '../../broker/sessions/model/names.ts'

/** Publishes the common values of Mosquitto's `$SYS/broker` as retained messages, when they have changed. */
export class SystemTopics {
  readonly #broker: Broker
  #published: Readonly<Record<string, string | number>> = {}
  #ticks = 0

  constructor(broker: Broker) {
    this.#broker = broker
  }

  tick(intervalSeconds: number): void {
    const { queues, sessions } = this.#broker
    if (intervalSeconds === 0 || !queues.isServing || this.#ticks++ % intervalSeconds > 0) return
    const values = valuesOf(this.#broker)
    for (const [name, value] of Object.entries(values)) {
      if (value === this.#published[name]) continue
      const message = Object.assign(new QueueMessage(), {
        format: SESSION_FORMAT,
        key: `$SYS/broker/${name}`,
      })
      message.setBody(Buffer.from(String(value)))
      sessions.announce(message)
    }
    this.#published = values
  }

  /** Called when the sessions have lost their state. */
  reset(): void {
    this.#published = {}
    this.#ticks = 0
  }
}

function valuesOf({
  host,
  sessions: { counts, totals },
  startedMs,
}: Broker): Record<string, string | number> {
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
