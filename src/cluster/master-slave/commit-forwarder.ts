import { messageOf } from '../../base/errors.ts'
import type { Clock, Logger, Timer } from '../../base/host.ts'
import type { Broker } from '../../broker/broker.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { SlaveCommit } from '../../protocol/model/slave-commit.ts'

interface CommitForwarderParts {
  readonly clock: Clock
  readonly log: Logger
  readonly tables: Pick<Broker['tableCopies'], 'ownCommits' | 'ownCommitsSent'>
  /** Returns the master's address, or undefined while the slave is not replicating. */
  readonly masterAddress: () => string | undefined
  /** Sends a request to the master. @throws MqError connectionLost, timeout */
  readonly invoke: (
    address: string,
    command: { readonly code: number; readonly extFields: Readonly<Record<string, string>> },
  ) => Promise<RemotingCommand>
}

const INTERVAL_MS = 1000

/**
 * Forwards offsets that clients commit at this slave to its master, because clients notice a returning master up to 30
 * s late. RocketMQ masters get all offsets this way; TernMQ masters get the first ones in the slave's handshake.
 */
export class CommitForwarder {
  readonly #parts: CommitForwarderParts
  #timer: Timer | undefined
  #isStopped = false

  constructor(parts: CommitForwarderParts) {
    this.#parts = parts
  }

  start(): void {
    this.#timer = this.#parts.clock.after(INTERVAL_MS, () => void this.#forwardPeriodically())
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  async #forwardPeriodically(): Promise<void> {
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
      if (await this.#sendCommit(address, commit)) tables.ownCommitsSent([commit])
    }
  }

  /** Sends one offset commit to the master. @returns false if it must be sent again later */
  async #sendCommit(address: string, commit: SlaveCommit): Promise<boolean> {
    const { invoke, log } = this.#parts
    const { group: consumerGroup, offset, queueId, topic } = commit
    // `lo: 'false'` says that, in a static topic, this is an offset of the physical queue.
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
    // Retry later: a group that started at the slave exists at the master only after its next heartbeat.
    if (code === ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST || code === ResponseCode.SYSTEM_BUSY) return false
    if (code !== ResponseCode.SUCCESS)
      log.warn({ ...commit, code, remark }, 'the master refused an offset that was committed at this slave')
    return true
  }
}
