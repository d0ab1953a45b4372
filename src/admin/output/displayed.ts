import type { DecodeResult } from '../formats/schemas/body-schemas.ts'
import { JsonOnly, type Row, type Value } from '../verb.ts'

/** Adds entries to a row's `display` cell, which overrides values for human-readable output but not for JSON. */
export function withDisplay(row: Row, cells: Row): Row {
  return { ...row, display: new JsonOnly({ ...displayOf(row), ...cells }) }
}

/** Returns a row with its `display` overrides applied. */
export function displayed(row: Row): Row {
  if (!(row.display ?? row.decodedBody ?? row.decodedKey)) return row
  return {
    ...row,
    ...displayOf(row),
    ...decodedJsonCell('keys', row.decodedKey),
    ...decodedJsonCell('body', row.decodedBody),
  }
}

function decodedJsonCell(name: string, cell: Value): Row {
  const decoded = cell instanceof JsonOnly && (cell.toJSON() as DecodeResult)
  return decoded && 'value' in decoded ? { [name]: JSON.stringify(decoded.value) } : {}
}

function displayOf({ display }: Row): Row {
  return display instanceof JsonOnly ? (display.toJSON() as Row) : {}
}
