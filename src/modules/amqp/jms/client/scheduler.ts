// Handles ActiveMQ's scheduler requests, which clients send as messages to a special destination.

import { NO_KEYS } from '../../../../broker/queues/model/queue-message.ts'
import { VhostDenial } from '../../model/access/vhost-permit.ts'
import { JOB_PROPERTY, jobIdOf, ticketOf } from '../../model/jms/job-ids.ts'
import type { JmsHead } from '../../model/jms-message/content.ts'
import { destinationAt } from '../../model/jms-message/destination.ts'
import type { JmsValue } from '../../model/jms-message/jms-value.ts'
import { ORIGINAL_ADDRESS, ORIGINAL_QUEUE } from '../../model/types/jms-format.ts'
import type { Jobs, ScheduledJob } from '../../model/types/vhost-extension.ts'
import { DELAY_PROPERTY, millisecondsOf } from '../model/delay.ts'
import type { Session } from '../model/parts.ts'
import { Refusal } from '../model/refusal.ts'
import type { SendRequest } from '../model/requests.ts'
import type { Destinations } from './destinations.ts'

const ACTION = 'AMQ_SCHEDULER_ACTION'

interface Requester extends Session {
  readonly destinations: Destinations
}

/** Runs one scheduler request. Listing a job needs read access to its destination; cancelling also needs write. */
export class SchedulerRequest {
  readonly #session: Requester
  readonly #head: JmsHead
  readonly #jobs: Jobs

  constructor(session: Requester, head: JmsHead) {
    this.#session = session
    this.#head = head
    const { extension } = session.parts.amqp.vhosts
    if (!extension) throw new Refusal('unavailable', 'this broker has no scheduler')
    this.#jobs = extension.jobsOf(session.host.name)
  }

  /** @param reply sends a message to the client's reply destination */
  async run(reply: (sending: SendRequest) => Promise<void>): Promise<void> {
    const { properties, replyTo } = this.#head
    const [action, id] = [properties.get(ACTION), properties.get(JOB_PROPERTY)]
    if (action === 'BROWSE' && replyTo) {
      const sending = { destinations: [replyTo], isPersistent: false, producer: undefined, sequence: 0 }
      for await (const job of this.#selectedJobs(false))
        await reply({ ...sending, message: this.#copyOf(job) })
    } else if (action === 'REMOVEALL') await this.#cancel(this.#selectedJobs(true), 'all')
    else if (action === 'REMOVE' && typeof id === 'string') {
      const job = await this.#jobs.find(ticketOf(id))
      if (!job) return
      this.#admit(job, true)
      await this.#cancel([job], id)
    } else
      throw new Refusal(
        'invalid',
        `${ACTION} must be BROWSE with a reply destination, REMOVE with ${JOB_PROPERTY}, or REMOVEALL`,
      )
  }

  async *#selectedJobs(isRemoval: boolean): AsyncGenerator<ScheduledJob> {
    const { properties } = this.#head
    const fromMs = millisecondsOf(properties, 'ACTION_START_TIME') ?? 0
    const untilMs = millisecondsOf(properties, 'ACTION_END_TIME') ?? Number.POSITIVE_INFINITY
    for await (const job of this.#jobs.all())
      if (job.dueMs >= fromMs && job.dueMs <= untilMs && this.#mayAccess(job, isRemoval)) yield job
  }

  async #cancel(jobs: AsyncIterable<ScheduledJob> | ScheduledJob[], name: string): Promise<void> {
    const { permit } = this.#session
    let count = 0
    try {
      for await (const job of jobs) if (this.#jobs.cancel(job, permit.login.name)) count++
    } finally {
      if (count > 0) permit.audit('delay.cancel', `Job:${name}`, `count=${count}`)
    }
  }

  #mayAccess(job: ScheduledJob, isRemoval: boolean): boolean {
    try {
      this.#admit(job, isRemoval)
      return true
    } catch (error) {
      if (error instanceof VhostDenial || (error instanceof Refusal && error.reason === 'destination'))
        return false
      throw error
    }
  }

  #admit({ mayReachTopic, message }: ScheduledJob, isRemoval: boolean): void {
    const { destinations, isEnded } = this.#session
    if (isEnded) throw new Refusal('unavailable', 'the connection has ended')
    const destination = destinationAt(message)
    destinations.admitReading(destination)
    destinations.admitTopicOf(message, 'Sub', !mayReachTopic)
    this.#session.permit.checkReadable(message)
    if (!isRemoval) return
    destinations.admitWriting(destination)
    destinations.admitTopicOf(message, 'Pub', !mayReachTopic)
  }

  #copyOf({ delayMs, message, ticket }: ScheduledJob): SendRequest['message'] {
    const properties = new Map<string, JmsValue>([
      [JOB_PROPERTY, jobIdOf(ticket)],
      [DELAY_PROPERTY, BigInt(delayMs)],
      [ORIGINAL_ADDRESS, message.key],
      [ORIGINAL_QUEUE, message.exchange === '' ? message.key : ''],
    ])
    message.setHead(this.#session.parts.amqp.vhosts.formats.jms(message.format).headWith(message, properties))
    message.ttlMs = -1
    message.moreKeys = NO_KEYS
    return message
  }
}
