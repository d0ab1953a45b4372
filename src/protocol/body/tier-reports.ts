// Tiered storage in the runtime information, and the response to TERN_CHECK_TIER (docs/protocol/requests.md#administration).

import { JsonFields } from '../json/json-fields.ts'

/** Tiered storage status as sent in the runtime information, where the field `url` has the key `tierUrl`. */
export type TierInfo = {
  readonly url: string
  readonly role: string
  /** Whether tiered storage is active for the broker group. Until then, messages expire as without a bucket. */
  readonly isOn: boolean
  readonly problem: string | undefined
  readonly lagBytes: number
  readonly lagMs: number
  readonly intervalMs: number
  readonly historyBytes: number
  readonly archiveBytes: number
  readonly damagedObjects: number
  readonly firstDamage: string | undefined
  /** Time for which topics without a retention keep their messages. */
  readonly keptMs: number
  /** Disk usage in percent up to which the broker keeps local copies of files that are already in the bucket. */
  readonly diskPercent: number
}

export function tierInfoEntries(tier: TierInfo): [string, string][] {
  return Object.entries(tier).flatMap(([field, value]): [string, string][] =>
    value === undefined ? [] : [[infoKeyOf(field), String(value)]],
  )
}

/** Reads the tiered storage status from the runtime information. Undefined for a broker without a bucket. */
export function tierInfoOf(info: ReadonlyMap<string, string> | undefined): TierInfo | undefined {
  const text = (field: keyof TierInfo): string | undefined => info?.get(infoKeyOf(field))
  const number = (field: keyof TierInfo): number => Number(text(field)) || 0
  const url = text('url')
  if (url === undefined) return undefined
  return {
    url,
    role: text('role') ?? '',
    isOn: text('isOn') === 'true',
    problem: text('problem'),
    lagBytes: number('lagBytes'),
    lagMs: number('lagMs'),
    intervalMs: number('intervalMs'),
    historyBytes: number('historyBytes'),
    archiveBytes: number('archiveBytes'),
    damagedObjects: number('damagedObjects'),
    firstDamage: text('firstDamage'),
    keptMs: number('keptMs'),
    diskPercent: number('diskPercent'),
  }
}

function infoKeyOf(field: string): string {
  return `tier${field.charAt(0).toUpperCase()}${field.slice(1)}`
}

/** Local data that cannot move to the bucket now, for one cause. The bytes of several causes can overlap. */
export interface LocalHold {
  /** Why the data must stay on the local disk, as a noun phrase. */
  readonly cause: string
  readonly bytes: number
}

export interface TierCheck {
  /** Why the test of the bucket failed. Undefined if it passed. */
  readonly failure: string | undefined
  /** The data that must stay on the local disk, largest first. */
  readonly holds: readonly LocalHold[]
  /** Topics with `remote.storage.enable=false`. `ignoredTopics` have it too, but are uploaded anyway. */
  readonly localTopics?: readonly string[]
  readonly ignoredTopics?: readonly string[]
}

export function encodeTierCheck(check: TierCheck): Buffer {
  return Buffer.from(JSON.stringify(check))
}

/** @throws MqError badBody */
export function decodeTierCheck(body: Buffer): TierCheck {
  const fields = JsonFields.ofBody(body, 'tier check')
  return {
    failure: fields.optionalText('failure'),
    holds: fields.objects('holds', (each) => ({ cause: each.text('cause'), bytes: each.integer('bytes') })),
    localTopics: fields.texts('localTopics'),
    ignoredTopics: fields.texts('ignoredTopics'),
  }
}
