import { JsonOnly, type Row } from '../verb.ts'

/** Adds to the cell `display`, which has the cells that people see with other values than programs. */
export function withDisplay(row: Row, cells: Row): Row {
  return { ...row, display: new JsonOnly({ ...displayOf(row), ...cells }) }
}

/** A row as people see it. */
export function displayed(row: Row): Row {
  return row.display ? { ...row, ...displayOf(row) } : row
}

function displayOf({ display }: Row): Row {
  return display instanceof JsonOnly ? (display.toJSON() as Row) : {}
}
