import { MqError, messageOf } from '../../base/errors.ts'
import type { Clock, Logger, Timer } from '../../base/host.ts'
import { StepRunner } from '../../base/steps.ts'
import { decodeKvTable } from '../../protocol/body/kv-table.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { FastJsonObject } from '../../protocol/json/fastjson.ts'
import { writeInSlices } from '../../protocol/json/sliced-json.ts'
import { type ReplicaTables, replaceTableSync } from '../replica-tables.ts'
import { GROUP_TABLE, type MasterRequester, type PagedTable, readTable, TOPIC_TABLE } from './paged-table.ts'

/** The polling interval for tables. A change arrives within two intervals, which is less than 5 s. */
const INTERVAL_MS = 2000

/** How often to check whether the local log has caught up with fetched delay and timer progress. */
const PROGRESS_INTERVAL_MS = 100

/** Tables that are requested as a whole. */
const UNPAGED_TABLES = [
  [RequestCode.GET_ALL_CONSUMER_OFFSET, 'consumerOffset.json'],
  [RequestCode.GET_ALL_MESSAGE_REQUEST_MODE, 'messageRequestMode.json'],
] as const

/** Tables with the delivery progress of delays and timers. They must not be ahead of the log. */
const PROGRESS_TABLES = [
  [RequestCode.GET_ALL_DELAY_OFFSET, 'delayOffset.json'],
  [RequestCode.GET_TIMER_CHECK_POINT, 'timercheck'],
] as const

interface TablePollerParts {
  readonly clock: Clock
  readonly log: Logger
  readonly tables: Pick<ReplicaTables, 'prepare'>
  /** End of the log of this slave. */
  readonly logEnd: () => number
  /** @throws MqError connectionLost, timeout */
  readonly invoke: (
    address: string,
    request: { readonly code: number; readonly extFields?: Readonly<Record<string, string>> },
  ) => Promise<RemotingCommand>
  /** Address of the master whose log this slave copies, if it is a RocketMQ broker. */
  readonly plainMaster: () => string | undefined
}

/** Polls the tables of a RocketMQ master every few seconds, because that master does not send them with its log. */
export class TablePoller {
  readonly #parts: TablePollerParts
  readonly #runner: StepRunner
  /** Versions of the tables that this slave has, by file. */
  readonly #versions = new Map<string, string>()
  /** Contents of the tables that have no reliable version, by file. */
  readonly #contents = new Map<string, Buffer>()
  #polledMasterAddress = ''
  /** Fetched delay and timer progress that waits until the local log has caught up. */
  #pendingProgress:
    | { readonly logEnd: number; readonly tables: readonly (readonly [string, RemotingCommand])[] }
    | undefined
  #timer: Timer | undefined
  #progressTimer: Timer | undefined
  #isBusy = false
  #isStopped = false
  #lastFailureText = ''

  constructor(parts: TablePollerParts) {
    this.#parts = parts
    this.#runner = new StepRunner(parts.clock)
  }

  start(): void {
    this.#schedulePoll()
  }

  stop(): void {
    this.#isStopped = true
    this.#runner.stop()
    this.#timer?.cancel()
    this.#progressTimer?.cancel()
  }

  /** Polls the tables at once. Called when this slave begins to copy another master. */
  pollNow(): void {
    if (!this.#isBusy) void this.#run()
  }

  #schedulePoll(): void {
    if (this.#isStopped) return
    this.#timer?.cancel()
    this.#timer = this.#parts.clock.after(INTERVAL_MS, () => void this.#run())
  }

  async #run(): Promise<void> {
    const { log, plainMaster } = this.#parts
    const address = plainMaster()
    this.#isBusy = true
    try {
      if (address !== undefined) await this.#copy(address)
      if (address !== undefined && this.#lastFailureText !== '')
        log.info({ master: address }, 'the master returns its tables again')
      this.#lastFailureText = ''
    } catch (error) {
      if (this.#isStopped) return
      const failure = messageOf(error)
      const fields = { master: address, error: failure }
      if (failure === this.#lastFailureText) log.debug(fields, 'still cannot copy the tables of the master')
      else log.warn(fields, 'could not copy the tables of the master; retrying')
      this.#lastFailureText = failure
    }
    this.#isBusy = false
    this.#schedulePoll()
  }

  async #copy(address: string): Promise<void> {
    if (address !== this.#polledMasterAddress) {
      this.#versions.clear()
      this.#contents.clear()
      this.#pendingProgress = undefined
      this.#polledMasterAddress = address
    }
    const logEnd = await this.#logEndOf(address)
    await this.#copyPagedTable(address, TOPIC_TABLE, logEnd)
    await this.#copyPagedTable(address, GROUP_TABLE)
    for (const [code, fileName] of UNPAGED_TABLES) {
      const response = await this.#request(address, code)
      if (!this.#hasTableChanged(fileName, response)) continue
      await this.#replaceTable(fileName, response.body)
      this.#contents.set(fileName, response.body)
    }
    if (!this.#pendingProgress) await this.#requestProgress(address)
  }

  async #logEndOf(address: string): Promise<number> {
    const { body } = await this.#request(address, RequestCode.GET_BROKER_RUNTIME_INFO)
    return Number(decodeKvTable(body).get('commitLogMaxOffset') ?? 0)
  }

  #hasTableChanged(fileName: string, { body, code }: RemotingCommand): boolean {
    // Ignore a table that the master does not support, because brokers before 5.0 have fewer tables.
    return code !== ResponseCode.REQUEST_CODE_NOT_SUPPORTED && !this.#contents.get(fileName)?.equals(body)
  }

  /** Decodes a table in time slices, and then replaces the local one. */
  async #replaceTable(fileName: string, content: Buffer | FastJsonObject, logEnd?: number): Promise<void> {
    const { clock, plainMaster, tables } = this.#parts
    const bytes = Buffer.isBuffer(content) ? content : Buffer.concat(await writeInSlices(content, clock))
    const take = await this.#runner.run(tables.prepare(fileName, bytes, logEnd))
    // Check the master again, because this slave may have switched to another one during the decoding.
    if (this.#isStopped || plainMaster() !== this.#polledMasterAddress)
      throw new MqError('connectionLost', 'the connection to the master has ended')
    take()
  }

  /** Requests a table if its version has changed. */
  async #copyPagedTable(address: string, table: PagedTable, logEnd?: number): Promise<void> {
    const { fileName } = table
    const request: MasterRequester = (code, extFields) => this.#request(address, code, extFields)
    const whole = await readTable(table, this.#versions.get(fileName), request)
    if (!whole) return
    await this.#replaceTable(fileName, whole.content, logEnd)
    // The queue mappings of static topics are part of the topic table.
    const topicQueueMappingInfoMap = whole.content.topicQueueMappingDetailMap
    if (table === TOPIC_TABLE)
      await this.#replaceTable('topicQueueMapping.json', { topicQueueMappingInfoMap })
    this.#versions.set(fileName, whole.version)
  }

  /**
   * Fetches the master's delay and timer progress. It is applied once the log has caught up: otherwise this slave, if
   * promoted, would skip messages that only the old master delivered.
   */
  async #requestProgress(address: string): Promise<void> {
    const tables: (readonly [string, RemotingCommand])[] = []
    for (const [code, fileName] of PROGRESS_TABLES)
      tables.push([fileName, await this.#request(address, code)])
    this.#pendingProgress = { logEnd: await this.#logEndOf(address), tables }
    this.#applyProgress()
  }

  readonly #applyProgress = (): void => {
    const { clock, logEnd, tables } = this.#parts
    if (!this.#pendingProgress || this.#isStopped) return
    if (logEnd() < this.#pendingProgress.logEnd) {
      this.#progressTimer?.cancel()
      this.#progressTimer = clock.after(PROGRESS_INTERVAL_MS, this.#applyProgress)
      return
    }
    for (const [fileName, response] of this.#pendingProgress.tables) {
      if (!this.#hasTableChanged(fileName, response)) continue
      replaceTableSync(tables, fileName, response.body)
      this.#contents.set(fileName, response.body)
    }
    this.#pendingProgress = undefined
  }

  /** @throws MqError refused when the master responds with an error */
  async #request(
    address: string,
    code: number,
    extFields: Readonly<Record<string, string>> = {},
  ): Promise<RemotingCommand> {
    const response = await this.#parts.invoke(address, { code, extFields })
    if (this.#isStopped) throw new MqError('shuttingDown', 'the slave is stopping')
    const { REQUEST_CODE_NOT_SUPPORTED, SUCCESS } = ResponseCode
    if (response.code === SUCCESS || response.code === REQUEST_CODE_NOT_SUPPORTED) return response
    throw new MqError(
      'refused',
      `the master answered request ${code} with ${response.remark ?? response.code}`,
    )
  }
}
