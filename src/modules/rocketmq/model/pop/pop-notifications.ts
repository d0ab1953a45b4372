import { MqError, messageOf } from '../../../../base/errors.ts'
import type { Clock } from '../../../../base/host.ts'
import type { WaitingPeer } from '../../../../base/peer.ts'
import type { BrokerSettings } from '../../../../broker/broker-settings.ts'
import { shuttingDown } from '../../../../broker/shutting-down.ts'
import type { BrokerFeature } from '../../../../broker/tables/lifecycle/broker-feature.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { ReadPermit } from '../../../../broker/topics/view/read-permit.ts'
import type { Arrivals } from '../../../../store/consume-queue/arrivals.ts'
import { HeldPops, type PopWaitKey, type WaitingPop } from './held-pops.ts'
import type { PopResult } from './pop-request.ts'
import type { PopService } from './pop-service.ts'

/**
 * Receives the response to one notification request. Exactly one of the methods is called, once.
 * They must not throw.
 */
export interface NotificationWaiter {
  readonly peer: WaitingPeer
  /** The client's read permissions and quota. Undefined if the broker has neither users nor quotas. */
  readonly permit: ReadPermit | undefined
  /** @param isFull whether the request could not wait because too many others do */
  notified(hasMessages: boolean, isFull: boolean): void
  failed(error: MqError): void
}

export type NotificationRequest = PopWaitKey & { readonly attemptId: string | undefined }

interface WaitingNotification extends WaitingPop {
  readonly waiter: NotificationWaiter
  readonly request: NotificationRequest
  readonly topic: Topic
}

interface PopNotificationsParts {
  readonly settings: BrokerSettings
  readonly clock: Clock
  readonly arrivals: Arrivals
  readonly pops: PopService
}

/**
 * Notifies clients when there are messages to pop, at once or as soon as some arrive (RocketMQ's
 * NotificationProcessor).
 */
export class PopNotifications implements BrokerFeature {
  readonly #pops: PopService
  readonly #held: HeldPops<WaitingNotification>
  #isStopped = false

  constructor({ arrivals, clock, pops, settings }: PopNotificationsParts) {
    this.#pops = pops
    this.#held = new HeldPops(clock, settings.pop, (waiting) => this.#attempt(waiting))
    arrivals.listen((queue) => this.#held.arrived(queue))
    pops.onFree((queue) => this.#held.freed(queue))
  }

  /**
   * Checks whether there are messages to pop.
   * @param waitMs how long to wait for a message
   * @throws MqError as `MessagePopper.check`; busy if the broker is shutting down
   */
  query(request: NotificationRequest, waitMs: number, waiter: NotificationWaiter): void {
    if (this.#isStopped) throw shuttingDown()
    const topic = this.#pops.popper.check(request)
    const deadlineMs = this.#held.deadlineMs(waitMs)
    this.#attempt({ peer: waiter.peer, waiter, request, topic, deadlineMs })
  }

  connectionClosed(connectionId: number): void {
    this.#held.connectionClosed(connectionId)
  }

  drain(): void {
    this.#isStopped = true
    for (const { waiter } of this.#held.stop()) waiter.notified(false, false)
  }

  /** @returns whether the next waiting request may find messages too */
  #attempt(waiting: WaitingNotification): boolean {
    const refusal = waiting.waiter.permit?.consumeRefusal(waiting.request)
    if (refusal) {
      waiting.waiter.failed(refusal)
      return true
    }
    const { popper } = this.#pops
    const result = popper.startQuery(waiting)
    const hasMessages = popper.hasMessages(waiting, result)
    if (!hasMessages && result.isUnfinished) {
      void this.#scanQueues(waiting, result)
      return true
    }
    const waits = hasMessages ? 'late' : this.#held.hold(waiting.request, popper.sourcesOf(waiting), waiting)
    if (waits !== 'held') waiting.waiter.notified(hasMessages, waits === 'full')
    return hasMessages
  }

  /** Continues a request that scans many queues over several turns. */
  async #scanQueues(waiting: WaitingNotification, result: PopResult): Promise<void> {
    const { popper } = this.#pops
    const { peer, request, waiter } = waiting
    let hasMessages = false
    try {
      const outcome = await this.#held.scanQueues(request, popper.sourcesOf(waiting), waiting, () => {
        if (!peer.isClosed) hasMessages = popper.hasMessages(waiting, result)
        return !peer.isClosed && !hasMessages && result.isUnfinished
      })
      if (this.#isStopped || peer.isClosed) return
      if (hasMessages) {
        this.#held.leave(request, waiting)
        waiter.notified(true, false)
        // Messages arrived during the scan, so the next waiting request may find some too.
        if (outcome === 'woken') this.#held.wake(request)
      } else if (outcome === 'woken') this.#attempt(waiting)
      else if (outcome !== 'held') waiter.notified(false, outcome === 'full')
    } catch (error) {
      waiter.failed(new MqError('badRecord', messageOf(error), { cause: error }))
    }
  }
}
