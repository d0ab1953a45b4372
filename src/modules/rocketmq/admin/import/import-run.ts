import { counted } from '../../../../admin/output/rows.ts'
import { type Output, pause } from '../../../../admin/verb.ts'
import { ClientError } from '../../../../client/client-error.ts'
import { type ImportJob, isReplaced, isTemporary } from './import-job.ts'
import { ImportSession, type Round } from './import-session.ts'
import { UserImport } from './user-import.ts'

/** Time between the rounds of `--follow`, and between the attempts to reach a server. */
const PAUSE_MS = 1000

/** `--follow` has caught up if a round takes no longer. */
const CAUGHT_UP_MS = 5000

/** `--follow` prints its numbers, and compares the users, this often. */
const STATUS_INTERVAL_MS = 30_000

const CONTINUE = 'The same command continues.'

const OPEN =
  'A Kafka transaction is open there, so its records and all later ones of the queue are missing. Let its producer finish, or wait for its transaction.timeout.ms, and run the import again.'

/** The ways in which an import ends. */
const endings = {
  dryRun: 'Nothing was changed.',
  complete: 'The target has all messages of the source.',
  partial: 'The target has all other messages of the source.',
  moving: 'The source is still in use. Stop its producers and consumers, and run the import again.',
  followed:
    'Stop the clients of the source, and run the import once without --follow: that takes the pending delays.',
  interrupted: `Interrupted. ${CONTINUE}`,
  replaced: 'Another import into this target has begun, so this one has stopped.',
} as const

/** With `--topics` or `--groups`, the source has more than the target gets. */
const endingsOfChoice = {
  ...endings,
  complete: 'The target has all messages of the chosen topics and groups.',
  partial: 'The target has all other messages of the chosen topics and groups.',
} as const

/** The states of `--follow`. */
const followTexts = {
  behind: 'Behind the source',
  caughtUp: 'Caught up; the source is in use',
  idle: 'Caught up; the source gets no messages, and its groups do not move',
} as const

/** Runs an import to its end, over restarts of both clusters. */
export class ImportRun {
  readonly #job: ImportJob
  readonly #users: UserImport
  /** Monotonic time of the first error since the last progress. */
  #failedMs: number | undefined
  #copiedAtFailure = 0
  #hasBegun = false
  /** The last state that `--follow` has printed, and the monotonic time of that. */
  #shown: { readonly state: string; readonly failures: string | undefined; readonly atMs: number } | undefined

  constructor(job: ImportJob) {
    this.#job = job
    this.#users = new UserImport(job)
  }

  /** @throws ClientError if it cannot begin */
  async run(): Promise<Output> {
    const { context, options } = this.#job
    while (!context.signal.aborted) {
      const output = await this.#runSession().catch((error: unknown) => this.#waitAfter(error))
      if (output) return output
    }
    return this.#end(options.follow ? 'followed' : 'interrupted')
  }

  /** @returns undefined if it was interrupted */
  async #runSession(): Promise<Output | undefined> {
    const { context, options } = this.#job
    const session = await ImportSession.begin(this.#job)
    this.#hasBegun = true
    const state = options.follow ? await this.#follow(session) : await this.#finish(session)
    return context.signal.aborted ? undefined : this.#end(state)
  }

  #end(state: keyof typeof endings): Output {
    const isFailure = state === 'interrupted' || state === 'replaced'
    const { options, report } = this.#job
    const texts = options.topics === undefined && options.groups === undefined ? endings : endingsOfChoice
    return report.output({ state, text: texts[state], isFailure })
  }

  /** @returns the result, if the import gives up */
  async #waitAfter(error: unknown): Promise<Output | undefined> {
    const { context, options, report } = this.#job
    if (isReplaced(error)) return this.#end('replaced')
    const copied = report.counts.messages + report.counts.delays
    if (copied > this.#copiedAtFailure) this.#failedMs = undefined
    this.#copiedAtFailure = copied
    // at the start, an address is more likely wrong than its server down
    if (!(error instanceof ClientError) || (!this.#hasBegun && error.code !== 'busy')) throw error
    const nowMs = context.clock.monoMs()
    const isOver = !options.follow && nowMs - (this.#failedMs ?? nowMs) >= options.waitSeconds * 1000
    if (!isTemporary(error) || isOver || options.dryRun)
      return report.output({ state: 'failed', text: `${error.message}. ${CONTINUE}`, isFailure: true })
    if (this.#failedMs === undefined) context.warn(`${error.message}. Trying again.`)
    this.#failedMs ??= nowMs
    await pause(context, PAUSE_MS)
    return undefined
  }

  async #finish(session: ImportSession): Promise<keyof typeof endings> {
    const { context, options, report } = this.#job
    if (!options.skipUsers) await this.#users.run(session.pairs)
    let round = await session.round()
    // rounds copy what has arrived meanwhile, as long as that becomes less
    for (let before = Number.POSITIVE_INFINITY; this.#goesOn(round) && round.messages < before; ) {
      before = round.messages
      round = await session.round()
    }
    if (context.signal.aborted) return 'interrupted'
    const connected = await session.survey()
    await session.takeDelays(connected)
    // the first of these has the timers that the source has delivered meanwhile
    if (!options.dryRun) round = await session.round()
    if (this.#goesOn(round)) round = await session.round()
    for (const name of round.open) report.leave({ what: 'transactions', name, reason: OPEN })
    if (options.dryRun) return 'dryRun'
    if (this.#goesOn(round) || connected.length > 0) return 'moving'
    return report.isComplete ? 'complete' : 'partial'
  }

  #goesOn({ messages }: Round): boolean {
    const { context, options } = this.#job
    return messages > 0 && !options.dryRun && !context.signal.aborted
  }

  async #follow(session: ImportSession): Promise<'followed'> {
    const { context, options } = this.#job
    const { clock, signal } = context
    let usersMs = Number.NEGATIVE_INFINITY
    this.#shown = undefined
    while (!signal.aborted) {
      if (!options.skipUsers && clock.monoMs() - usersMs >= STATUS_INTERVAL_MS) {
        await this.#users.run(session.pairs)
        usersMs = clock.monoMs()
      }
      const beginMs = clock.monoMs()
      const round = await session.round()
      if (signal.aborted) break
      const lagMs = Math.round(clock.monoMs() - beginMs)
      if (!this.#shown) await session.survey()
      this.#failedMs = undefined
      const state = stateOf(round, lagMs)
      this.#show(state, lagMs)
      if (state !== 'behind') await pause(context, PAUSE_MS)
    }
    return 'followed'
  }

  #show(state: keyof typeof followTexts, lagMs: number): void {
    const { context, report } = this.#job
    const atMs = context.clock.monoMs()
    const shown = this.#shown
    const { failures } = report
    const isSame = shown?.state === state && shown.failures === failures
    if (isSame && (state === 'idle' || atMs - shown.atMs < STATUS_INTERVAL_MS)) return
    this.#shown = { state, failures, atMs }
    const text = `${followTexts[state]}. Imported ${counted(report.counts.messages, 'message')}; the last round took ${lagMs} ms.`
    context.print(
      { state, lagMs, ...report.counts, failures },
      failures ? `${text} Not taken: ${failures}.` : text,
    )
  }
}

function stateOf({ messages, offsets, open }: Round, lagMs: number): keyof typeof followTexts {
  if (messages === 0 && offsets === 0 && open.length === 0) return 'idle'
  return lagMs > CAUGHT_UP_MS ? 'behind' : 'caughtUp'
}
