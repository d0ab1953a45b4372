import { messageOf } from '../../base/errors.ts'
import type { Clock, Logger, Timer } from '../../base/host.ts'
import type { Broker } from '../../broker/broker.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { OwnCommit } from '../../protocol/model/own-commit.ts'

interface Parts {
  readonly clock: Clock
  readonly log: Logger
  readonly tables: Pick<Broker['tableCopies'], 'ownCommits' | 'ownCommitsSent'>
  /** Address of the master. Undefined while the slave does not copy it. */
  readonly masterAddress: () => string | undefined
  /** @throws MqError connectionLost, timeout */
  readonly invoke: (
    address: string,
    command: { readonly code: number; readonly extFields: Readonly<Record<string, string>> },
  ) => Promise<RemotingCommand>
}

const INTERVAL_MS = 1000

/**
 * Sends offsets that clients commit at this slave to its master, as a client would do. When a
 * master returns, clients notice it up to 30 s later. RocketMQ brokers get all offsets in this
 * way; TernMQ brokers have taken over the first ones with the slave's handshake.
 */
export class CommitForwarder {
  readonly #parts: Parts
  #timer: Timer | undefined
  #isStopped = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  start(): void {
    this.#timer = this.#parts.clock.after(INTERVAL_MS, () => void this.#forwardAgain())
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  async #forwardAgain(): Promise<void> {
    try {
      await this.#forward()
    } catch (error) {
      this.#parts.log.debug({ error: messageOf(error) }, 'could not send offsets to the master; retrying')
    }
    if (!this.#isStopped) this.start()
  }

  async #forward(): Promise<void> {
    const { masterAddress, tables } = this.#parts
    for (const commit of tables.ownCommits()) {
      const address = masterAddress()
      if (address === undefined || this.#isStopped) return
      if (await this.#isTaken(address, commit)) tables.ownCommitsSent([commit])
    }
  }

  /** @returns false if the commit must be sent again later */
  async #isTaken(address: string, commit: OwnCommit): Promise<boolean> {
    const { invoke, log } = this.#parts
    const { group: consumerGroup, offset, queueId, topic } = commit
    // lo: in a static topic, this is an offset of the physical queue
    const queue = { consumerGroup, topic, queueId: String(queueId), lo: 'false' }
    const known = await invoke(address, {
      code: RequestCode.QUERY_CONSUMER_OFFSET,
      extFields: { ...queue, setZeroIfNotFound: 'false' },
    })
    if (known.code === ResponseCode.SUCCESS && Number(known.extFields.offset) >= offset) return true
    const { code, remark } = await invoke(address, {
      code: RequestCode.UPDATE_CONSUMER_OFFSET,
      extFields: { ...queue, commitOffset: String(offset) },
    })
    // a group that has begun at the slave exists at the master after its next heartbeat
    if (code === ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST || code === ResponseCode.SYSTEM_BUSY) return false
    if (code !== ResponseCode.SUCCESS)
      log.warn({ ...commit, code, remark }, 'the master refused an offset that was committed at this slave')
    return true
  }
}
