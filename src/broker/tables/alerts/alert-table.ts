import { highestOf } from '../../../base/lists.ts'
import { type Alert, readAlert } from '../../../protocol/body/alerts.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import { LazyList, mapLazily } from '../../../protocol/json/lazy-json.ts'
import { KeyedTable } from '../metadata/keyed-table.ts'
import type { TableCodec } from '../metadata/table-codec.ts'

const codec: TableCodec<Alert, number> = {
  encodeLine: (number, alert, isDeleted) =>
    isDeleted ? `-${number}` : `+${JSON.stringify({ number, ...alert })}`,
  decodeLine: (text) =>
    text[0] === '-'
      ? [Number(text.slice(1)), undefined]
      : readEntry(JsonFields.ofBody(Buffer.from(text.slice(1)), 'alert')),
  encodeFile: (entries) => ({
    alerts: new LazyList(mapLazily(entries, ([number, alert]) => ({ number, ...alert }))),
  }),
  decodeFile: (fields) => fields.objectsInSteps('alerts', readEntry),
}

/**
 * Open alerts, and ended ones that the webhook has not accepted yet. They are numbered in the order in which
 * they were raised. Replicas copy the table of their master, so a new master continues its alerts.
 */
export class AlertTable extends KeyedTable<Alert, number> {
  #lastNumber = 0

  /** @param scope `own`: alerts about this process and its disk. `shared`: about what all replicas have in common */
  constructor(scope: 'own' | 'shared') {
    const isOwn = scope === 'own'
    const name = isOwn
      ? { fileName: 'ownAlerts.json', about: 'open alerts about this broker', journalKind: 'w' }
      : { fileName: 'alerts.json', about: 'open alerts about groups and replicas', journalKind: 'l' }
    super({ ...name, isOwn, syncsAtOnce: false, isAlwaysStored: true, codec })
    this.onLoaded = (number) => {
      this.#lastNumber = highestOf(
        number === undefined ? [...this.all.keys()] : [number, this.#lastNumber],
        0,
      )
    }
  }

  get open(): Alert[] {
    return [...this.all.values()].filter(({ end }) => end === undefined)
  }

  /** Stores an alert. @returns its sequence number */
  add(alert: Alert): number {
    this.set(++this.#lastNumber, alert)
    return this.#lastNumber
  }
}

function readEntry(fields: JsonFields): readonly [number, Alert] {
  return [fields.integer('number'), readAlert(fields)]
}
