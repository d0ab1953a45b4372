import { MqError, messageOf } from '../../base/errors.ts'
import type { Clock, Logger, Timer } from '../../base/host.ts'
import { StepRunner } from '../../base/steps.ts'
import { decodeKvTable } from '../../protocol/body/kv-table.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { FastJsonObject } from '../../protocol/json/fastjson.ts'
import { writeInSlices } from '../../protocol/json/sliced-json.ts'
import { type ReplicaTables, takeTableSync } from '../replica-tables.ts'
import { GROUPS, type PagedTable, type Request, readTable, TOPICS } from './paged-table.ts'

/** A change arrives within two intervals at the latest, together less than 5 s. */
const INTERVAL_MS = 2000

/** How often the progress of services is compared with the log. */
const PROGRESS_INTERVAL_MS = 100

/** Tables that are requested as a whole. */
const TABLES = [
  [RequestCode.GET_ALL_CONSUMER_OFFSET, 'consumerOffset.json'],
  [RequestCode.GET_ALL_MESSAGE_REQUEST_MODE, 'messageRequestMode.json'],
] as const

/** Tables with the progress of services. They must not be ahead of the log. */
const PROGRESS = [
  [RequestCode.GET_ALL_DELAY_OFFSET, 'delayOffset.json'],
  [RequestCode.GET_TIMER_CHECK_POINT, 'timercheck'],
] as const

interface Parts {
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

/**
 * Copies the tables of a RocketMQ master. It does not send them with its log, so they are
 * requested every few seconds.
 */
export class TableRequests {
  readonly #parts: Parts
  readonly #runner: StepRunner
  /** Versions of the tables that this slave has, by file. */
  readonly #versions = new Map<string, string>()
  /** Contents of the tables that have no reliable version, by file. */
  readonly #contents = new Map<string, Buffer>()
  #knownMaster = ''
  /** Progress of services that is newer than the log of this slave. */
  #ahead:
    | { readonly logEnd: number; readonly tables: readonly (readonly [string, RemotingCommand])[] }
    | undefined
  #timer: Timer | undefined
  #progressTimer: Timer | undefined
  #isBusy = false
  #isStopped = false
  #failure = ''

  constructor(parts: Parts) {
    this.#parts = parts
    this.#runner = new StepRunner(parts.clock)
  }

  start(): void {
    this.#arm()
  }

  stop(): void {
    this.#isStopped = true
    this.#runner.stop()
    this.#timer?.cancel()
    this.#progressTimer?.cancel()
  }

  /** Called when the log of another master is copied. */
  renew(): void {
    if (!this.#isBusy) void this.#run()
  }

  #arm(): void {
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
      if (address !== undefined && this.#failure !== '')
        log.info({ master: address }, 'the master returns its tables again')
      this.#failure = ''
    } catch (error) {
      if (this.#isStopped) return
      const failure = messageOf(error)
      const fields = { master: address, error: failure }
      if (failure === this.#failure) log.debug(fields, 'still cannot copy the tables of the master')
      else log.warn(fields, 'could not copy the tables of the master; retrying')
      this.#failure = failure
    }
    this.#isBusy = false
    this.#arm()
  }

  async #copy(address: string): Promise<void> {
    if (address !== this.#knownMaster) {
      this.#versions.clear()
      this.#contents.clear()
      this.#ahead = undefined
      this.#knownMaster = address
    }
    const logEnd = await this.#logEndOf(address)
    await this.#takePages(address, TOPICS, logEnd)
    await this.#takePages(address, GROUPS)
    for (const [code, fileName] of TABLES) {
      const response = await this.#request(address, code)
      if (!this.#isNew(fileName, response)) continue
      await this.#take(fileName, response.body)
      this.#contents.set(fileName, response.body)
    }
    if (!this.#ahead) await this.#requestProgress(address)
  }

  async #logEndOf(address: string): Promise<number> {
    const { body } = await this.#request(address, RequestCode.GET_BROKER_RUNTIME_INFO)
    return Number(decodeKvTable(body).get('commitLogMaxOffset') ?? 0)
  }

  #isNew(fileName: string, { body, code }: RemotingCommand): boolean {
    // brokers before 5.0 have fewer tables
    return code !== ResponseCode.REQUEST_CODE_NOT_SUPPORTED && !this.#contents.get(fileName)?.equals(body)
  }

  /** Decodes a table in slices, and then takes it over. */
  async #take(fileName: string, content: Buffer | FastJsonObject, logEnd?: number): Promise<void> {
    const { clock, plainMaster, tables } = this.#parts
    const bytes = Buffer.isBuffer(content) ? content : Buffer.concat(await writeInSlices(content, clock))
    const take = await this.#runner.run(tables.prepare(fileName, bytes, logEnd))
    // the tables of another master can have arrived meanwhile
    if (this.#isStopped || plainMaster() !== this.#knownMaster)
      throw new MqError('connectionLost', 'the connection to the master has ended')
    take()
  }

  /** Requests a table if its version has changed. */
  async #takePages(address: string, table: PagedTable, logEnd?: number): Promise<void> {
    const { fileName } = table
    const request: Request = (code, extFields) => this.#request(address, code, extFields)
    const whole = await readTable(table, this.#versions.get(fileName), request)
    if (!whole) return
    await this.#take(fileName, whole.content, logEnd)
    // the mappings of static topics come with the topics
    const topicQueueMappingInfoMap = whole.content.topicQueueMappingDetailMap
    if (table === TOPICS) await this.#take('topicQueueMapping.json', { topicQueueMappingInfoMap })
    this.#versions.set(fileName, whole.version)
  }

  /**
   * Requests how far the services of the master are. If this slave became the master with less of
   * the log, it would skip messages that were delivered only there.
   */
  async #requestProgress(address: string): Promise<void> {
    const tables: (readonly [string, RemotingCommand])[] = []
    for (const [code, fileName] of PROGRESS) tables.push([fileName, await this.#request(address, code)])
    this.#ahead = { logEnd: await this.#logEndOf(address), tables }
    this.#takeProgress()
  }

  readonly #takeProgress = (): void => {
    const { clock, logEnd, tables } = this.#parts
    if (!this.#ahead || this.#isStopped) return
    if (logEnd() < this.#ahead.logEnd) {
      this.#progressTimer?.cancel()
      this.#progressTimer = clock.after(PROGRESS_INTERVAL_MS, this.#takeProgress)
      return
    }
    for (const [fileName, response] of this.#ahead.tables) {
      if (!this.#isNew(fileName, response)) continue
      takeTableSync(tables, fileName, response.body)
      this.#contents.set(fileName, response.body)
    }
    this.#ahead = undefined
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
