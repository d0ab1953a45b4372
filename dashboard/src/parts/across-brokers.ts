/** Joins rows that differ only in their broker. So a difference between brokers is a second row. */
export function acrossBrokers<Row extends { readonly broker: string }>(rows: readonly Row[]): Row[] {
  const joined = new Map<string, Row>()
  for (const row of rows) {
    const key = JSON.stringify({ ...row, broker: '' })
    const known = joined.get(key)
    joined.set(key, known ? { ...known, broker: `${known.broker}, ${row.broker}` } : row)
  }
  return [...joined.values()]
}
