import type { Steps } from '../../base/steps.ts'
import { type Alert, readAlert } from '../../protocol/body/alerts.ts'
import type { FastJsonObject } from '../../protocol/json/fastjson.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { LazyList, mapped } from '../../protocol/json/lazy-json.ts'
import type { LargeMetadataTable } from '../metadata/metadata.ts'

/**
 * Open alerts, and ended ones that the webhook has not accepted yet. They are numbered in the order in which
 * they were raised. Replicas copy the table of their master, so a new master continues its alerts.
 */
export class AlertTable implements LargeMetadataTable {
  readonly fileName: string
  readonly journalKind: string
  readonly isVital = false
  readonly isOwn: boolean
  onChange: (text: string) => void = () => undefined
  #alerts = new Map<number, Alert>()
  #lastNumber = 0

  /** @param scope `own`: about the disk and the state of this process. `shared`: about what replicas have in common */
  constructor(scope: 'own' | 'shared') {
    this.isOwn = scope === 'own'
    this.fileName = this.isOwn ? 'ownAlerts.json' : 'alerts.json'
    this.journalKind = this.isOwn ? 'w' : 'l'
  }

  /** By number, the oldest first. */
  get all(): ReadonlyMap<number, Alert> {
    return this.#alerts
  }

  get open(): Alert[] {
    return [...this.#alerts.values()].filter(({ end }) => end === undefined)
  }

  /** @returns its number */
  add(alert: Alert): number {
    this.set(++this.#lastNumber, alert)
    return this.#lastNumber
  }

  set(number: number, alert: Alert): void {
    this.#alerts.set(number, alert)
    this.onChange(`+${JSON.stringify({ number, ...alert })}`)
  }

  delete(number: number): void {
    if (this.#alerts.delete(number)) this.onChange(`-${number}`)
  }

  *prepare(content: Buffer): Steps<() => void> {
    const fields = yield* JsonFields.readingFile(content, this.fileName)
    const entries = yield* fields.readingObjects('alerts', readEntry)
    return () => {
      this.#alerts = new Map(entries)
      this.#lastNumber = entries.reduce((last, [number]) => Math.max(last, number), 0)
    }
  }

  replay(text: string): void {
    if (text[0] === '-') this.#alerts.delete(Number(text.slice(1)))
    else {
      const [number, alert] = readEntry(JsonFields.ofBody(Buffer.from(text.slice(1)), 'alert'))
      this.#alerts.set(number, alert)
      this.#lastNumber = Math.max(this.#lastNumber, number)
    }
  }

  content(): FastJsonObject {
    return { alerts: new LazyList(mapped([...this.#alerts], ([number, alert]) => ({ number, ...alert }))) }
  }
}

function readEntry(fields: JsonFields): readonly [number, Alert] {
  return [fields.integer('number'), readAlert(fields)]
}
