// Tiered storage in the runtime information, and the response to TERN_CHECK_TIER (docs/protocol/requests.md#administration).

import { JsonFields } from '../json/json-fields.ts'

/** Each field is a value of the runtime information: `url` is `tierUrl`. See `TierStatus`. */
export type TierInfo = {
  readonly url: string
  readonly role: string
  /** False until the group has used the feature. Messages then expire as without a bucket. */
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
  /** Up to this disk usage, the broker keeps files that the bucket has too. */
  readonly diskPercent: number
}

export function tierPairsOf(tier: TierInfo): [string, string][] {
  return Object.entries(tier).flatMap(([field, value]): [string, string][] =>
    value === undefined ? [] : [[nameOf(field), String(value)]],
  )
}

/** Undefined for a broker without a bucket. */
export function tierInfoOf(info: ReadonlyMap<string, string> | undefined): TierInfo | undefined {
  const text = (field: keyof TierInfo): string | undefined => info?.get(nameOf(field))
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

function nameOf(field: string): string {
  return `tier${field.charAt(0).toUpperCase()}${field.slice(1)}`
}

/** Disk space that cannot move to the bucket now. Holds can overlap. */
export interface LocalHold {
  /** A noun phrase. */
  readonly cause: string
  readonly bytes: number
}

export interface TierCheck {
  /** Why the probe has failed. */
  readonly failure: string | undefined
  /** The largest first. */
  readonly holds: readonly LocalHold[]
  /** The topics with `remote.storage.enable=false`, and those that are uploaded although they have it. */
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
