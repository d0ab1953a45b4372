import { connect } from '../../../dist/client/index.js'
import { CommandLine } from '../../interop/node/command-line.mjs'
import { aclSettings, credentials } from '../../interop/runner/settings.mjs'
import { Target } from '../../interop/runner/targets.mjs'
import { eventually } from './eventually.mjs'

const QUEUE_COUNT = 4

/** As in the settings of the connectors. */
const SECRET = 'change-me'

/** The broker of a run, with a client that has all rights. */
export class Broker {
  #target
  #settings
  #client

  constructor(target, settings, client) {
    this.#target = target
    this.#settings = settings
    this.#client = client
  }

  /**
   * Starts a broker that creates no topics or groups by itself, as in production.
   * @param user name of the connector's user. Without it, the broker requires no signatures
   * @param rights actions of that user, by resource
   */
  static async start({ kind, dir, topics, user, rights = {} }) {
    const signer = user ? credentials : undefined
    const settings = {
      autoCreateTopicEnable: false,
      autoCreateSubscriptionGroup: false,
      ...(user && aclSettings),
    }
    const target = await Target.start({ kind, dir, settings, signer })
    const commands = new CommandLine(target.namesrv, signer)
    await commands.values('group', 'create', 'reader')
    if (user) await commands.values('acl', 'create-user', user, '--password', SECRET)
    for (const [resource, actions] of Object.entries(rights))
      await commands.values('acl', 'grant', `User:${user}`, resource, actions)
    const client = await connect({ namesrv: target.namesrv, ...signer })
    for (const topic of topics) {
      await client.admin.createTopic({ topic, queueCount: QUEUE_COUNT })
      await eventually(() => client.admin.queues(topic))
    }
    return new Broker(target, settings, client)
  }

  get namesrv() {
    return this.#target.namesrv
  }

  /** @param how `stop` for a clean stop, `kill` for kill -9 */
  end(how) {
    return this.#target[how]()
  }

  startAgain() {
    return this.#target.startAs(this.#settings)
  }

  /** All messages that the broker has now in a topic. Those of a queue are in order. */
  async read(topic) {
    const { admin } = this.#client
    const queues = await admin.queues(topic)
    const ends = await Promise.all(queues.map((queue) => admin.maxOffset(queue)))
    const reader = this.#client.litePull({ group: 'reader', from: 'earliest', autoCommit: false })
    const signal = AbortSignal.timeout(30_000)
    const messages = []
    try {
      await reader.assign(queues)
      while (queues.some((queue, at) => ends[at] > 0 && !hasLast(messages, queue, ends[at])))
        messages.push(...(await reader.pull({ max: 1000, waitMs: 1000, signal })))
    } finally {
      await reader.close()
    }
    return messages
  }

  async close() {
    await this.#client.close()
    await this.#target.kill()
  }
}

function hasLast(messages, { queueId }, end) {
  return messages.some(({ queue, queueOffset }) => queue.queueId === queueId && queueOffset === end - 1)
}
