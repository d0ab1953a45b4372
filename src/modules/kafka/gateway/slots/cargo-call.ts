import { jsonCall } from '../../../../protocol/catalogue/calls.ts'
import { readInteger } from '../../../../protocol/json/json-fields.ts'
import type { PeerCall } from '../../../../protocol/peer/peer-call.ts'
import { CallCode } from '../../model/call-code.ts'
import type { CargoRow } from '../../model/slot-cargo.ts'

export interface CargoOrder {
  /** The number of the group that asks. */
  readonly to: number
  /** Of the move. 0 for a merge. */
  readonly serial: number
  readonly slots: readonly number[]
  /** The source waits for this revision of the catalogue. */
  readonly revision: number
  /** `next` of the page before. Empty for the first. */
  readonly cursor: string
}

export interface CargoPage {
  readonly rows: readonly (CargoRow & { readonly cargo: string })[]
  /** Empty on the last page. */
  readonly next: string
}

/** Shows that the source runs and follows the catalogue, before its slots are sealed. */
export const PROBE_SOURCE: PeerCall<{ revision: number }, object> = jsonCall(
  CallCode.PROBE_SOURCE,
  (fields) => ({ revision: fields.integer('revision') }),
  () => ({}),
)

/** Reads the state of sealed slots. It changes nothing, so it may arrive late. */
export const TAKE_CARGO: PeerCall<CargoOrder, CargoPage> = jsonCall(
  CallCode.TAKE_CARGO,
  (fields): CargoOrder => ({
    to: fields.integer('to'),
    serial: fields.integer('serial'),
    slots: fields.list('slots', readInteger),
    revision: fields.integer('revision'),
    cursor: fields.text('cursor'),
  }),
  (fields): CargoPage => ({
    rows: fields.objects('rows', (row) => ({
      cargo: row.text('cargo'),
      id: row.text('id'),
      text: row.text('text'),
    })),
    next: fields.text('next'),
  }),
)
