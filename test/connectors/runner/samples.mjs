// What the connectors get: rows of a table, and lines of text. Each call of a source returns new ones.

const ROWS_PER_ROUND = 100
const LINES_PER_ROUND = 300

/** Text with quotes and characters of up to four bytes. Some are so long that clients compress them. */
export function textOf(number) {
  return `${number} "it's" größer 订单 🐦${number % 50 === 0 ? ' long'.repeat(1200) : ''}`
}

export function lineSource() {
  let count = 0
  return () => Array.from({ length: LINES_PER_ROUND }, () => textOf(++count))
}

export const CREATE_ORDERS = 'CREATE TABLE orders (id INT PRIMARY KEY, version INT NOT NULL, note TEXT);'

/** The item of a change. A row is `{ id, version, note }`, or null if it does not exist. */
export function changeOf(before, after) {
  const valuesOf = (row) => row && [row.id, row.version, row.note]
  return { key: (after ?? before).id, value: { before: valuesOf(before), after: valuesOf(after) } }
}

/**
 * Inserts rows, updates each twice in quick succession, and deletes a third of them.
 * @param execute runs SQL statements, each in a transaction of its own
 */
export function changeSource(execute) {
  let lastId = 0
  return async () => {
    const steps = Array.from({ length: ROWS_PER_ROUND }, () => stepsOf(++lastId)).flat()
    await execute(steps.map(([sql]) => sql).join('\n'))
    return steps.map(([, change]) => change)
  }
}

function stepsOf(id) {
  const [first, second, third] = [textOf(id), null, `${textOf(id)}\nagain`].map((note, at) => ({
    id,
    version: at + 1,
    note,
  }))
  const update = (before, after) => [
    `UPDATE orders SET version = ${after.version}, note = ${literalOf(after.note)} WHERE id = ${id};`,
    changeOf(before, after),
  ]
  return [
    [`INSERT INTO orders VALUES (${id}, 1, ${literalOf(first.note)});`, changeOf(null, first)],
    update(first, second),
    update(second, third),
    ...(id % 3 === 0 ? [[`DELETE FROM orders WHERE id = ${id};`, changeOf(third, null)]] : []),
  ]
}

function literalOf(text) {
  return text === null ? 'NULL' : `'${text.replaceAll("'", "''")}'`
}
