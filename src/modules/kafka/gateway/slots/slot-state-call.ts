import { jsonCall } from '../../../../protocol/catalogue/calls.ts'
import { readInteger } from '../../../../protocol/json/json-fields.ts'
import type { PeerCall } from '../../../../protocol/peer/peer-call.ts'
import { CallCode } from '../../model/call-code.ts'
import type { SlotStateRow } from '../../model/slot-state.ts'

export interface SlotStateRequest {
  /** The number of the broker group that requests the slots. */
  readonly to: number
  /** The serial number of the slot move; 0 for a merge. */
  readonly serial: number
  readonly slots: readonly number[]
  /** The catalogue revision that the source must reach before it responds. */
  readonly revision: number
  /** The `next` cursor of the previous page. Empty for the first page. */
  readonly cursor: string
}

export interface SlotStatePage {
  readonly rows: readonly (SlotStateRow & { readonly cargo: string })[]
  /** The cursor for the next page. Empty on the last page. */
  readonly next: string
}

/** Checks that the source group runs and follows the catalogue, before its slots are sealed (frozen). */
export const PROBE_SOURCE: PeerCall<{ revision: number }, object> = jsonCall(
  CallCode.PROBE_SOURCE,
  (fields) => ({ revision: fields.integer('revision') }),
  () => ({}),
)

/** Reads a page of the state of sealed (frozen) slots. It changes nothing, so a late call is harmless. */
export const READ_SLOT_STATE: PeerCall<SlotStateRequest, SlotStatePage> = jsonCall(
  CallCode.TAKE_CARGO,
  (fields): SlotStateRequest => ({
    to: fields.integer('to'),
    serial: fields.integer('serial'),
    slots: fields.list('slots', readInteger),
    revision: fields.integer('revision'),
    cursor: fields.text('cursor'),
  }),
  (fields): SlotStatePage => ({
    rows: fields.objects('rows', (row) => ({
      cargo: row.text('cargo'),
      id: row.text('id'),
      text: row.text('text'),
    })),
    next: fields.text('next'),
  }),
)
