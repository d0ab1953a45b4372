import { messageOf } from '#ternmq/base/errors.ts'
import type { Timer } from '#ternmq/base/host.ts'
import { runToEnd } from '#ternmq/base/steps.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import type { ReadPermit } from '#ternmq/broker/topics/view/read-permit.ts'
import { PLAIN_PULL } from '#ternmq/modules/rocketmq/model/pull/message-puller.ts'
import { messagesOf, type PullWaiter } from '#ternmq/modules/rocketmq/model/pull/pulls.ts'
import { rocketmqModel } from '#ternmq/modules/rocketmq/model/rocketmq-model.ts'
import { allocateAveragely } from '#ternmq/protocol/model/allocate-queues.ts'
import { retryTopicOf } from '#ternmq/protocol/model/names.ts'
import { tagSubscription } from '#ternmq/protocol/model/subscription-data.ts'
import { parseTagExpression, SUBSCRIBE_ALL } from '#ternmq/protocol/model/tag-expression.ts'
import type { PeerConnection } from '#ternmq/transport/peer-connection.ts'

type Respond = (...words: (string | number)[]) => void

/** How often a queue is tried that another member has not unlocked yet. */
const LOCK_RETRY_MS = 50

/** The language code for clients that are not RocketMQ's. */
const OTHER = 7

/** Consumes for a line client as a RocketMQ client would: it joins a group, locks its share of the queues and pulls. */
export class LineConsumer {
  readonly #broker: Broker
  readonly #peer: PeerConnection
  readonly #permit: ReadPermit
  readonly #respond: Respond
  readonly #clientId: string
  #group = ''
  /** Increased when the pulls for a `receive` are sent. Results of earlier pulls are ignored. */
  #round = 0
  #retry: Timer | undefined

  constructor(broker: Broker, peer: PeerConnection, permit: ReadPermit, respond: Respond) {
    this.#broker = broker
    this.#peer = peer
    this.#permit = permit
    this.#respond = respond
    this.#clientId = `line-${peer.id}`
  }

  /** Waits for one message in the queues of this client. */
  receive(group: string, topic: string): void {
    const { clients, host, offsets, settings, topics } = this.#broker
    const { locks, pulls } = this.#broker.feature(rocketmqModel)
    const [clientId, connectionId] = [this.#clientId, this.#peer.id]
    const length = topics.require(topic).config.readQueueNums
    if (group !== this.#group) this.leave()
    const round = this.#nextRound()
    const again = (): void => {
      try {
        if (round === this.#round) this.receive(group, topic)
      } catch (error) {
        this.#answer(this.#round, 'error', 'refused', messageOf(error))
      }
    }
    this.#join(group, topic, again)
    const queues = Array.from({ length }, (_, queueId) => ({
      topic,
      brokerName: settings.brokerName,
      queueId,
    }))
    const clientIds = clients.consumerGroup(group)?.clientIds ?? [clientId]
    const own = allocateAveragely({ clientId, queues, clientIds })
    const others = queues.filter((queue) => !own.includes(queue))
    locks.unlock(group, clientId, others)
    const locked = locks.lock(group, clientId, own, host.clock.nowMs(), connectionId)
    if (locked.length < own.length) this.#retry = host.clock.after(LOCK_RETRY_MS, again)
    for (const { queueId } of locked) {
      const queueOffset = Math.max(offsets.find(group, topic)?.get(queueId) ?? 0, 0)
      const pull = {
        ...PLAIN_PULL,
        topic,
        queueId,
        queueOffset,
        connectionId,
        group,
        countMax: 1,
        bytesMax: 1,
      }
      if (round === this.#round) pulls.pull(pull, 60_000, this.#waiter(round))
    }
  }

  /** Also releases the locks. */
  leave(): void {
    this.#nextRound()
    this.#broker.clients.unregisterConsumer(this.#group, this.#peer.id)
  }

  #join(groupName: string, topic: string, groupChanged: () => void): void {
    const [clientId, peer] = [this.#clientId, this.#peer]
    const channel = { protocol: 'line', groupChanged, checkTransaction() {}, close: () => peer.destroy() }
    const client = {
      clientId,
      connectionId: peer.id,
      address: peer.address,
      language: OTHER,
      version: 0,
      channel,
    }
    const all = parseTagExpression(SUBSCRIBE_ALL)
    const consumer = {
      groupName,
      consumeType: 'CONSUME_PASSIVELY',
      messageModel: 'CLUSTERING',
      unitMode: false,
      consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET',
      subscriptionDataSet: [topic, retryTopicOf(groupName)].map((name) => tagSubscription(name, all, 0n)),
    } as const
    const heartbeat = { clientID: clientId, producerGroups: [], heartbeatFingerprint: 0, withoutSub: false }
    runToEnd(
      this.#broker
        .feature(rocketmqModel)
        .members.takingHeartbeat(client, { ...heartbeat, consumers: [consumer] }),
    )
    this.#group = groupName
  }

  #waiter(round: number): PullWaiter {
    return {
      peer: this.#peer,
      permit: this.#permit,
      failed: ({ kind, message }) => this.#answer(round, 'error', kind, message),
      pulled: (_, status, result) => {
        const [message] = status === 'FOUND' ? messagesOf(result) : []
        if (!message) return this.#answer(round, 'none')
        const { body, queueId, queueOffset, topic } = message
        this.#answer(round, 'message', topic, queueId, queueOffset, JSON.stringify(body.toString()))
      },
    }
  }

  #answer(round: number, ...words: (string | number)[]): void {
    if (round === this.#round && this.#nextRound()) this.#respond(...words)
  }

  #nextRound(): number {
    this.#retry?.cancel()
    this.#broker.feature(rocketmqModel).pulls.forget(this.#peer.id)
    return ++this.#round
  }
}
