import { RequestCode } from '../frame/request-code.ts'
import { jsonCall } from './calls.ts'

/** The digest of a key that the catalogue has deleted. */
export const DELETED = 'deleted'

/** So many keys are adopted or resolved in one turn. Each can need two writes. */
export const KEYS_PER_COMMIT = 250

/** What a group has of a key, without its secrets. */
export type Version = {
  /** See `disputeKey`. */
  readonly id: string
  /** `field=hash` for each compared field, joined by spaces; or `DELETED`. */
  readonly digest: string
}

export type VersionPage = {
  readonly versions: readonly Version[]
  /** For the next request. Undefined on the last page. */
  readonly cursor: number | undefined
  /** The kinds that need not exist at every group. */
  readonly placedKinds: readonly string[]
  /** Names the key that seals the passwords. Undefined without users. */
  readonly sealId: string | undefined
}

/** A key that must not be imported, and the groups that have a version of it. */
export type Undecided = { readonly id: string; readonly groups: readonly string[] }

/**
 * What `RESOLVE` asks of a group.
 * - `check`: refuse if it cannot yield
 * - `prevail`: record its version
 * - `yield`: take the recorded version, and keep its own queues
 * - `delete`: record a deletion
 */
const RESOLUTIONS = ['check', 'prevail', 'yield', 'delete'] as const

export type Resolution = (typeof RESOLUTIONS)[number]

/** A command repeats the call until it is done. */
export type AdoptCall = {
  /** Equal in all calls of one command. */
  readonly run: number
  readonly keeper: string
  /** Whether the group first leaves another catalogue. */
  readonly leaves: boolean
  /** The next part of the list. The work begins with the first empty part. */
  readonly undecided: readonly Undecided[]
}

export const VERSIONS = jsonCall(
  RequestCode.TERN_LIST_VERSIONS,
  (fields) => ({ cursor: fields.optionalInteger('cursor') }),
  (fields): VersionPage => ({
    versions: fields.objects('versions', (each) => ({ id: each.text('id'), digest: each.text('digest') })),
    cursor: fields.optionalInteger('cursor'),
    placedKinds: fields.texts('placedKinds'),
    sealId: fields.optionalText('sealId'),
  }),
)

/** Fails unless that group accepts the receiver as a broker of its cluster. */
export const CHECK_TRUST = jsonCall(
  RequestCode.TERN_CHECK_TRUST,
  (fields) => ({ group: fields.text('group') }),
  () => ({}),
)

export const ADOPT = jsonCall(
  RequestCode.TERN_ADOPT_GROUP,
  (fields): AdoptCall => ({
    run: fields.integer('run'),
    keeper: fields.text('keeper'),
    leaves: fields.flag('leaves'),
    undecided: fields.objects('undecided', (each) => ({ id: each.text('id'), groups: each.texts('groups') })),
  }),
  (fields) => ({ isDone: fields.flag('isDone') }),
)

/** Sets these fields of `ClusterEntry`, unless it has that level. The caller has checked all groups. */
export const RAISE_LEVEL = jsonCall(
  RequestCode.TERN_RAISE_CATALOGUE_LEVEL,
  (fields) => ({ level: fields.integer('level'), first: fields.optionalText('first') }),
  () => ({}),
)

export const RESOLVE = jsonCall(
  RequestCode.TERN_RESOLVE_DISPUTES,
  (fields) => ({ ids: fields.texts('ids'), resolution: fields.word('resolution', RESOLUTIONS) }),
  () => ({}),
)

/** With `isForced`, the former keeper is not asked, and the receiver drops a copy that contradicts the new one's. */
export const SET_KEEPER = jsonCall(
  RequestCode.TERN_SET_KEEPER,
  (fields) => ({ keeper: fields.text('keeper'), isForced: fields.flag('isForced') }),
  () => ({}),
)
