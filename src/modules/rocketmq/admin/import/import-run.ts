import { countText } from '../../../../admin/output/rows.ts'
import { type Output, pause } from '../../../../admin/verb.ts'
import { ClientError } from '../../../../client/client-error.ts'
import { type ImportJob, isSupersededImport, isTemporary } from './import-job.ts'
import { ImportSession, type RoundResult } from './import-session.ts'
import { UserImport } from './user-import.ts'

/** Time between the rounds of `--follow`, and between the attempts to reach a server. */
const PAUSE_MS = 1000

/** `--follow` counts as caught up if a copy round takes at most this long. */
const CAUGHT_UP_MS = 5000

/** Interval at which `--follow` prints its counts and imports new users. */
const STATUS_INTERVAL_MS = 30_000

const RESUME_HINT = 'The same command continues.'

const OPEN_TRANSACTION_REASON =
  'A Kafka transaction is open there, so its records and all later ones of the queue are missing. Let its producer finish, or wait for its transaction.timeout.ms, and run the import again.'

/** The closing message for each way in which an import can end. */
const closingTexts = {
  dryRun: 'Nothing was changed.',
  complete: 'The target has all messages of the source.',
  partial: 'The target has all other messages of the source.',
  moving: 'The source is still in use. Stop its producers and consumers, and run the import again.',
  followed:
    'Stop the clients of the source, and run the import once without --follow: that takes the pending delays.',
  failed:
    'The import copies no further messages while the target allows more than the source. Those that it has copied stay readable there.',
  interrupted: `Interrupted. ${RESUME_HINT}`,
  replaced: 'Another import into this target has begun, so this one has stopped.',
} as const

/** Closing messages with `--topics` or `--groups`, when only a part of the source is imported. */
const closingTextsForSelection = {
  ...closingTexts,
  complete: 'The target has all messages of the chosen topics and groups.',
  partial: 'The target has all other messages of the chosen topics and groups.',
} as const

/** The status text for each state of `--follow`. */
const followTexts = {
  behind: 'Behind the source',
  caughtUp: 'Caught up; the source is in use',
  idle: 'Caught up; the source gets no messages, and its groups do not move',
} as const

/** Runs an import to completion, and resumes it after restarts of either cluster. */
export class ImportRun {
  readonly #job: ImportJob
  readonly #users: UserImport
  /** Monotonic time of the first error since the last progress. */
  #failedMs: number | undefined
  #copiedAtFailure = 0
  #hasBegun = false
  /** The last status that `--follow` printed, and the monotonic time of printing. */
  #lastStatus:
    | { readonly state: string; readonly failures: string | undefined; readonly atMs: number }
    | undefined

  constructor(job: ImportJob) {
    this.#job = job
    this.#users = new UserImport(job)
  }

  /** @throws ClientError if the import cannot begin */
  async run(): Promise<Output> {
    const { context, options } = this.#job
    while (!context.signal.aborted) {
      const output = await this.#runSession().catch((error: unknown) => this.#waitAfterError(error))
      if (output) return output
    }
    return this.#finalOutput(options.follow && this.#failedMs === undefined ? 'followed' : 'interrupted')
  }

  /** Runs one attempt of the import. @returns undefined if it was interrupted */
  async #runSession(): Promise<Output | undefined> {
    const { context, options } = this.#job
    const session = await ImportSession.begin(this.#job, (pairs) => this.#users.run(pairs, false))
    this.#hasBegun = true
    const state = options.follow ? await this.#follow(session) : await this.#copyUntilDone(session)
    return context.signal.aborted && state !== 'failed' ? undefined : this.#finalOutput(state)
  }

  #finalOutput(state: keyof typeof closingTexts): Output {
    const isFailure = state === 'interrupted' || state === 'replaced'
    const { options, report } = this.#job
    const texts =
      options.topics === undefined && options.groups === undefined ? closingTexts : closingTextsForSelection
    return report.output({ state, text: texts[state], isFailure })
  }

  /** Waits before the next attempt. @returns the final output if the import gives up */
  async #waitAfterError(error: unknown): Promise<Output | undefined> {
    const { context, options, report } = this.#job
    if (isSupersededImport(error)) return this.#finalOutput('replaced')
    const copied = report.counts.messages + report.counts.delays
    if (copied > this.#copiedAtFailure) this.#failedMs = undefined
    this.#copiedAtFailure = copied
    // Do not retry at the start: a wrong address is more likely than a server that is down.
    if (!(error instanceof ClientError) || (!this.#hasBegun && error.code !== 'busy')) throw error
    const nowMs = context.clock.monoMs()
    const isOver = !options.follow && nowMs - (this.#failedMs ?? nowMs) >= options.waitSeconds * 1000
    if (!isTemporary(error) || isOver || options.dryRun)
      return report.output({ state: 'failed', text: `${error.message}. ${RESUME_HINT}`, isFailure: true })
    if (this.#failedMs === undefined) context.warn(`${error.message}. Trying again.`)
    this.#failedMs ??= nowMs
    await pause(context, PAUSE_MS)
    return undefined
  }

  async #copyUntilDone(session: ImportSession): Promise<keyof typeof closingTexts> {
    const { context, options, report } = this.#job
    if (!(await this.#users.run(session.pairs)) && !options.dryRun) return this.#stopBeforeMessages(session)
    let round = await session.copyRound()
    // Copy newly arrived messages in further rounds, as long as each round copies fewer.
    for (let before = Number.POSITIVE_INFINITY; this.#needsAnotherRound(round) && round.messages < before; ) {
      before = round.messages
      round = await session.copyRound()
    }
    if (context.signal.aborted) return 'interrupted'
    if (session.isBlocked) return this.#stopBeforeMessages(session)
    const connected = await session.reportLeftBehind()
    await session.importDelays(connected)
    // This round copies the timers that the source has delivered in the meantime.
    if (!options.dryRun) round = await session.copyRound()
    if (this.#needsAnotherRound(round)) round = await session.copyRound()
    for (const name of round.open)
      report.addSkipped({ what: 'transactions', name, reason: OPEN_TRANSACTION_REASON })
    if (options.dryRun) return 'dryRun'
    if (await this.#isExposedAfterCopy(session)) return 'failed'
    if (this.#needsAnotherRound(round) || connected.length > 0) return 'moving'
    return report.isComplete ? 'complete' : 'partial'
  }

  /** Checks the users again, because the source may have withdrawn rights during a long copy. */
  async #isExposedAfterCopy({ isBlocked, pairs }: ImportSession): Promise<boolean> {
    const { delays, messages } = this.#job.report.counts
    return isBlocked || (messages + delays > 0 && !(await this.#users.run(pairs)))
  }

  /** Creates the topics, so that a following `apply` does not lay out their queues, and lists all else that is to do. */
  async #stopBeforeMessages(session: ImportSession): Promise<'failed'> {
    await session.copyTables()
    await session.reportLeftBehind()
    return 'failed'
  }

  #needsAnotherRound({ messages }: RoundResult): boolean {
    const { context, options } = this.#job
    return messages > 0 && !options.dryRun && !context.signal.aborted
  }

  async #follow(session: ImportSession): Promise<'followed' | 'failed'> {
    const { context } = this.#job
    const { clock, signal } = context
    let usersMs = Number.NEGATIVE_INFINITY
    this.#lastStatus = undefined
    while (!signal.aborted) {
      if (clock.monoMs() - usersMs >= STATUS_INTERVAL_MS) {
        if (!(await this.#users.run(session.pairs, !this.#lastStatus)))
          return this.#stopBeforeMessages(session)
        usersMs = clock.monoMs()
      }
      const beginMs = clock.monoMs()
      const round = await session.copyRound()
      if (session.isBlocked) return this.#stopBeforeMessages(session)
      if (signal.aborted) break
      const lagMs = Math.round(clock.monoMs() - beginMs)
      if (!this.#lastStatus) await session.reportLeftBehind()
      this.#failedMs = undefined
      const state = followStateOf(round, lagMs)
      this.#printStatus(state, lagMs)
      if (state !== 'behind') await pause(context, PAUSE_MS)
    }
    // Rights that the source has withdrawn since the last check would go unnoticed until the next run.
    return (await this.#users.run(session.pairs, false)) ? 'followed' : 'failed'
  }

  #printStatus(state: keyof typeof followTexts, lagMs: number): void {
    const { context, report } = this.#job
    const atMs = context.clock.monoMs()
    const shown = this.#lastStatus
    const { failures } = report
    const isSame = shown?.state === state && shown.failures === failures
    if (isSame && (state === 'idle' || atMs - shown.atMs < STATUS_INTERVAL_MS)) return
    this.#lastStatus = { state, failures, atMs }
    const text = `${followTexts[state]}. Imported ${countText(report.counts.messages, 'message')}; the last round took ${lagMs} ms.`
    context.print(
      { state, lagMs, ...report.counts, failures },
      failures ? `${text} Not taken: ${failures}.` : text,
    )
  }
}

function followStateOf({ messages, offsets, open }: RoundResult, lagMs: number): keyof typeof followTexts {
  if (messages === 0 && offsets === 0 && open.length === 0) return 'idle'
  return lagMs > CAUGHT_UP_MS ? 'behind' : 'caughtUp'
}
