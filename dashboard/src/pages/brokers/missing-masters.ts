import type { BrokerRow } from '../../api/rows.ts'

export type BrokerLine = Pick<BrokerRow, 'broker' | 'isUp'> & Partial<BrokerRow>

/** A master that has stopped is not registered, but its slaves show that it is missing. */
export function withMissingMasters(rows: readonly BrokerRow[]): BrokerLine[] {
  const known = new Set(rows.filter(({ role }) => role !== 'SLAVE').map(({ broker }) => broker))
  return rows.flatMap((row) => {
    if (known.has(row.broker)) return [row]
    known.add(row.broker)
    return [{ broker: row.broker, isUp: false, role: 'MASTER' }, row]
  })
}
