import { RequestCode } from '../frame/request-code.ts'
import { jsonCall } from './calls.ts'

/** The digest of a key that the catalogue has deleted. */
export const DELETED_DIGEST = 'deleted'

/** Number of keys that are imported into the catalogue, or resolved, in one turn. Each can need two writes. */
export const KEYS_PER_COMMIT = 250

/** A digest of one broker group's value for a catalogue key, without its secrets. */
export type KeyVersion = {
  /** The entry's kind and key, as `kind:key`. */
  readonly id: string
  /** `field=hash` for each compared field, joined by spaces; or `DELETED_DIGEST`. */
  readonly digest: string
}

export type VersionPage = {
  readonly versions: readonly KeyVersion[]
  /** Where the next request continues. Undefined on the last page. */
  readonly cursor: number | undefined
  /** The entry kinds that need not exist at every broker group. */
  readonly placedKinds: readonly string[]
  /** Id of the key that encrypts the passwords. Undefined without users. */
  readonly sealId: string | undefined
}

/** A key on which broker groups conflict, so it is not imported, and the groups that have a version of it. */
export type UndecidedKey = { readonly id: string; readonly groups: readonly string[] }

/**
 * What `RESOLVE_DISPUTES` asks of a broker group.
 * - `check`: refuse if it cannot yield
 * - `prevail`: record its version
 * - `yield`: take the recorded version, and keep its own queues
 * - `delete`: record a deletion
 */
const RESOLUTIONS = ['check', 'prevail', 'yield', 'delete'] as const

export type Resolution = (typeof RESOLUTIONS)[number]

/** Request to import a broker group's tables into the catalogue. The command repeats it until it is done. */
export type AdoptCall = {
  /** Id of this run of the import command; the same in all its calls. */
  readonly run: number
  readonly keeper: string
  /** Whether the broker group first leaves another catalogue. */
  readonly leaves: boolean
  /** The next page of conflicting keys. The import begins with the first empty page. */
  readonly undecided: readonly UndecidedKey[]
}

export const LIST_VERSIONS = jsonCall(
  RequestCode.TERN_LIST_VERSIONS,
  (fields) => ({ cursor: fields.optionalInteger('cursor') }),
  (fields): VersionPage => ({
    versions: fields.objects('versions', (each) => ({ id: each.text('id'), digest: each.text('digest') })),
    cursor: fields.optionalInteger('cursor'),
    placedKinds: fields.texts('placedKinds'),
    sealId: fields.optionalText('sealId'),
  }),
)

/** Fails unless the named broker group accepts the receiver as a broker of its cluster. */
export const CHECK_TRUST = jsonCall(
  RequestCode.TERN_CHECK_TRUST,
  (fields) => ({ group: fields.text('group') }),
  () => ({}),
)

export const ADOPT_GROUP = jsonCall(
  RequestCode.TERN_ADOPT_GROUP,
  (fields): AdoptCall => ({
    run: fields.integer('run'),
    keeper: fields.text('keeper'),
    leaves: fields.flag('leaves'),
    undecided: fields.objects('undecided', (each) => ({ id: each.text('id'), groups: each.texts('groups') })),
  }),
  (fields) => ({ isDone: fields.flag('isDone') }),
)

/** Raises the catalogue's feature level, unless it has that level. The caller has checked all broker groups. */
export const RAISE_LEVEL = jsonCall(
  RequestCode.TERN_RAISE_CATALOGUE_LEVEL,
  (fields) => ({ level: fields.integer('level'), first: fields.optionalText('first') }),
  () => ({}),
)

export const RESOLVE_DISPUTES = jsonCall(
  RequestCode.TERN_RESOLVE_DISPUTES,
  (fields) => ({ ids: fields.texts('ids'), resolution: fields.word('resolution', RESOLUTIONS) }),
  () => ({}),
)

/** Request to set a new keeper group. With `isForced`, the old one is not asked; a conflicting copy is dropped. */
export const SET_KEEPER = jsonCall(
  RequestCode.TERN_SET_KEEPER,
  (fields) => ({ keeper: fields.text('keeper'), isForced: fields.flag('isForced') }),
  () => ({}),
)
