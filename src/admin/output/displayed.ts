import type { Decoded } from '../formats/schemas/body-schemas.ts'
import { JsonOnly, type Row, type Value } from '../verb.ts'

/** Adds to the cell `display`, which has the cells that people see with other values than programs. */
export function withDisplay(row: Row, cells: Row): Row {
  return { ...row, display: new JsonOnly({ ...displayOf(row), ...cells }) }
}

/** A row as people see it. */
export function displayed(row: Row): Row {
  if (!(row.display ?? row.decodedBody ?? row.decodedKey)) return row
  return {
    ...row,
    ...displayOf(row),
    ...fieldsAs('keys', row.decodedKey),
    ...fieldsAs('body', row.decodedBody),
  }
}

function fieldsAs(name: string, cell: Value): Row {
  const decoded = cell instanceof JsonOnly && (cell.toJSON() as Decoded)
  return decoded && 'value' in decoded ? { [name]: JSON.stringify(decoded.value) } : {}
}

function displayOf({ display }: Row): Row {
  return display instanceof JsonOnly ? (display.toJSON() as Row) : {}
}
