import { MqttError, protocolViolationError } from '../codec/mqtt-error.ts'
import type { MqttPeer } from './parts.ts'

/** The estimated overhead of an alias, for the memory budget. */
const ENTRY_BYTES = 64

/** A connection's topic aliases (MQTT 5.0 §3.3.2.3.4). Each direction has its own numbers. */
export class TopicAliases {
  readonly #peer: MqttPeer
  readonly #receivedMax: number
  readonly #sentMax: number
  #received: Map<number, string> | undefined
  #sent: Map<string, number> | undefined

  constructor(peer: MqttPeer, receivedMax: number, sentMax: number) {
    this.#peer = peer
    this.#receivedMax = receivedMax
    this.#sentMax = sentMax
  }

  /** Returns the topic of a client's PUBLISH. @param topic defines the alias, unless it is empty. @throws MqttError */
  resolve(alias: number, topic: string): string {
    if (alias === 0 || alias > this.#receivedMax)
      throw new MqttError(
        'topicAliasInvalid',
        `a topic alias must be 1 to ${this.#receivedMax}, got ${alias}`,
      )
    this.#received ??= new Map()
    const known = this.#received.get(alias)
    if (topic === '') {
      if (known === undefined) throw protocolViolationError(`the topic alias ${alias} is not defined`)
      return known
    }
    this.#peer.countMemory(topic.length - (known?.length ?? -ENTRY_BYTES))
    this.#received.set(alias, topic)
    return topic
  }

  /** The topic alias that the broker assigns next, or 0 if all are used. Aliases are never reassigned. */
  get next(): number {
    const count = this.#sent?.size ?? 0
    return count < this.#sentMax ? count + 1 : 0
  }

  sentAliasOf(topic: string): number | undefined {
    return this.#sent?.get(topic)
  }

  /** Records that a topic name was sent with the alias from `next`. */
  define(topic: string): void {
    this.#sent ??= new Map()
    this.#sent.set(topic, this.next)
    this.#peer.countMemory(ENTRY_BYTES + topic.length)
  }
}
