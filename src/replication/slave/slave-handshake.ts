import { MqError, messageOf } from '../../base/errors.ts'
import type { Connection, Host } from '../../base/host.ts'
import type { Steps } from '../../base/steps.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import type { SlaveCommit } from '../../protocol/model/slave-commit.ts'
import { readRange } from '../../store/commit-log/damage-file.ts'
import type { LogCopier } from '../../store/copy/log-copier.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { type Epochs, epochsUpTo } from '../epochs.ts'
import type { ReplicaTables } from '../replica-tables.ts'
import type { ReplicationSettings } from '../replication-settings.ts'
import { beginCopyAt } from '../segments/copy-start.ts'
import {
  ControlKind,
  decodeBounds,
  decodeChallenge,
  decodeFeatures,
  decodeRefusal,
  decodeReplicas,
  decodeWelcome,
  encodeSlaveMessage,
  HANDSHAKE_MAGIC,
  type HaIdentity,
  isValidProof,
  type KnownReplicas,
  type LogBounds,
  NOT_AUTHENTICATED,
  proofOf,
  type Refusal,
} from '../stream/handshake.ts'
import { lastRecordOf } from '../stream/record-mark.ts'

const LINE_FEED = 0x0a

interface SlaveHandshakeParts {
  readonly host: Host
  readonly store: MessageStore
  readonly epochs: Epochs
  readonly tables: ReplicaTables
  readonly settings: ReplicationSettings
  readonly self: HaIdentity
  readonly copier: LogCopier
  readonly connection: Connection
  /** Whether this process has saved the end offsets of a master's expired queues. */
  readonly hasExpired: boolean
  readonly onExpired: () => void
  /** Called for each frame that proves that this slave has all messages that the master had when it sent the frame. */
  readonly onCaughtUp?: () => void
  readonly onReplicas?: (known: KnownReplicas) => void
  readonly onBounds: (bounds: LogBounds) => void
  readonly onWelcome: (master: HaIdentity) => void
  readonly onCall: (message: Buffer) => void
  readonly onRefused: (refusal: Refusal) => void
}

/** The slave's side of a connection between two TernMQ brokers. */
export class SlaveHandshake {
  readonly #parts: SlaveHandshakeParts
  readonly #nonce: string
  readonly #commits: readonly SlaveCommit[]
  /** What the master must send next. Nothing from the master is trusted before its proof. */
  #expectedFrame: 'proof' | 'welcome' | 'log' = 'proof'

  constructor(parts: SlaveHandshakeParts) {
    this.#parts = parts
    this.#nonce = parts.host.random.bytes(16).toString('hex')
    this.#commits = parts.tables.ownCommits()
  }

  /** Sends the `SlaveHello`, with this broker's identity and log state. */
  begin(): void {
    const { connection, epochs, hasExpired, self, store } = this.#parts
    const { files } = store.log
    // Report an empty log as 0, even if a former master had already set its start offset.
    const end = files.isEmpty ? 0 : store.log.end
    const hello = {
      ...self,
      fileBytes: files.fileBytes,
      end,
      epochs: epochsUpTo(epochs.list, end),
      lastRecord: lastRecordOf(store),
      wantsExpired: end === 0 || (store.log.minOffset > 0 && !hasExpired),
      machineMs: Math.round(store.groupClock.machine.nowMs()),
      nonce: this.#nonce,
    }
    connection.write(Buffer.concat([HANDSHAKE_MAGIC, encodeSlaveMessage(hello)]))
  }

  /** Handles log bytes from the master. @throws MqError when they do not continue the log */
  log(offset: number, bytes: Buffer): void {
    this.#checkNext(offset)
    this.#parts.copier.append(bytes)
  }

  /** Handles the master's heartbeat. @throws MqError badFrame when this log lacks bytes that the master has sent */
  heartbeat(offset: number): void {
    this.#checkNext(offset)
    this.#parts.onCaughtUp?.()
  }

  #checkNext(offset: number): void {
    if (this.#expectedFrame !== 'log') throw earlyFrameError('its log')
    this.#parts.copier.checkNext(offset)
  }

  /**
   * Handles a control frame. Returns work that must finish before the next frame, if any.
   * @throws MqError badBody, badFrame, storeTooNew
   */
  control(kind: number, content: Buffer): Steps | undefined {
    const { onRefused } = this.#parts
    if (this.#expectedFrame === 'proof') {
      if (kind !== ControlKind.CHALLENGE) throw earlyFrameError(`frame ${-kind}`)
      this.#answerChallenge(content)
    } else if (kind === ControlKind.REFUSAL) onRefused(decodeRefusal(content))
    else if (this.#expectedFrame === 'welcome') {
      if (kind !== ControlKind.WELCOME) throw earlyFrameError(`frame ${-kind}`)
      this.#handleWelcome(content)
    } else return this.#handleStateFrame(kind, content)
    return undefined
  }

  /** Handles a control frame that arrives after the handshake. */
  #handleStateFrame(kind: number, content: Buffer): Steps | undefined {
    const { onReplicas, store, tables } = this.#parts
    if (kind === ControlKind.CHANGES) {
      tables.apply(content.toString())
      this.#parts.onCaughtUp?.()
    } else if (kind === ControlKind.TABLE) return this.#replaceTable(content)
    else if (kind === ControlKind.EXPIRED) return this.#storeExpiredQueueEnds(content)
    else if (kind === ControlKind.FEATURES) store.features.follow(decodeFeatures(content))
    else if (kind === ControlKind.BOUNDS) this.#parts.onBounds(decodeBounds(content))
    else if (kind === ControlKind.GAP) this.#skipGap(content)
    else if (kind === ControlKind.CALL) this.#parts.onCall(content)
    else if (kind === ControlKind.REPLICAS) onReplicas?.(decodeReplicas(content))
    else
      throw new MqError(
        'storeTooNew',
        `this version does not know frame ${-kind} of its master. Upgrade this broker`,
      )
    return undefined
  }

  #skipGap(content: Buffer): void {
    const { from, end } = readRange(JsonFields.ofBody(content, 'gap in the log'))
    this.#checkNext(from)
    this.#parts.copier.skipTo(end)
  }

  /** Stores the end offsets of expired queues. A failure does not stop replication; the next connection asks again. */
  *#storeExpiredQueueEnds(content: Buffer): Steps {
    const { host, onExpired, store } = this.#parts
    const { expiredQueues, log } = store
    if (log.minOffset === 0) return
    const failed = (error: unknown): void =>
      host.log.warn({ error: messageOf(error) }, 'could not save the ends of queues without messages')
    try {
      yield* expiredQueues.applyEndsInSteps(content)
      expiredQueues.save().then(onExpired, failed)
    } catch (error) {
      failed(error)
    }
  }

  *#replaceTable(frame: Buffer): Steps {
    const nameEnd = frame.indexOf(LINE_FEED)
    const take = yield* this.#parts.tables.prepare(
      frame.toString('utf8', 0, nameEnd),
      frame.subarray(nameEnd + 1),
    )
    take()
  }

  #answerChallenge(content: Buffer): void {
    const { connection, onRefused, settings } = this.#parts
    const { nonce, proof } = decodeChallenge(content)
    const nonces = [this.#nonce, nonce]
    const isSame = isValidProof(proof, proofOf(settings.secret, 'master', nonces))
    // Send an empty proof to an unauthenticated master, so that it cannot guess the secret.
    const own = { proof: isSame ? proofOf(settings.secret, 'slave', nonces) : '' }
    const isUnknown = settings.secret === '' && !settings.isTrusted(connection)
    if (isUnknown || !isSame) {
      // Send the proof even when refusing the master, so that the master reports the refusal too.
      connection.write(encodeSlaveMessage(own))
      const difference =
        settings.secret === ''
          ? 'the master has a haSecret, and this slave has none'
          : 'the haSecret of the master differs from that of this slave'
      const reason = isUnknown ? NOT_AUTHENTICATED : difference
      onRefused({ reason, isDiverged: false, commonEnd: undefined })
      return
    }
    this.#expectedFrame = 'welcome'
    connection.write(Buffer.concat([encodeSlaveMessage(own), encodeSlaveMessage({ commits: this.#commits })]))
  }

  #handleWelcome(content: Buffer): void {
    const { copier, epochs, onWelcome, store, tables } = this.#parts
    const welcome = decodeWelcome(content)
    store.features.follow(welcome.features)
    if (store.log.files.isEmpty && welcome.from !== store.log.end) beginCopyAt(store, welcome.from)
    copier.restart()
    epochs.replace(welcome.epochs)
    tables.ownCommitsSent(this.#commits)
    this.#expectedFrame = 'log'
    onWelcome(welcome)
  }
}

function earlyFrameError(what: string): MqError {
  return new MqError('badFrame', `the master sent ${what} before it had finished the handshake`)
}
