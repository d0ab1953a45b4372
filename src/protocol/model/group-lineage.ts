import { MqError } from '../../base/errors.ts'
import { JsonFields, readText } from '../json/json-fields.ts'

/** The NameServer key-value namespace that records which Raft group holds each brokerName. */
export const RAFT_GROUPS_NAMESPACE = 'TERNMQ_RAFT_GROUPS'

/** Maximum number of Raft group ids in each list of a `GroupLineage`, so that the lists fit into a handshake. */
const IDS_MAX = 32

/** A Raft group's id, and its relation to earlier Raft groups with the same broker name. */
export interface GroupLineage {
  /** The Raft group's id. Empty for a store that was never in a group. */
  readonly id: string
  /** Ids of earlier Raft groups that an operator has replaced with this one. Their members are fenced when found. */
  readonly replaces: readonly string[]
  /** Raft groups that were absent when this one began. This one may be just a test, so it avoids their NameServers. */
  readonly follows: readonly string[]
  /** The group that replaces this one. Empty if none is known. */
  readonly replacedBy: string
  /** Signatures of this lineage. Members also forward the founding store's, which may use an earlier haSecret. */
  readonly proofs: readonly string[]
}

export const NO_LINEAGE: GroupLineage = { id: '', replaces: [], follows: [], replacedBy: '', proofs: [] }

/** The Raft group that currently holds a brokerName. */
export interface NameHolder extends GroupLineage {
  /** `host:port` for clients, by dLegerSelfId. Empty if it is unknown. */
  readonly members: Readonly<Record<string, string>>
}

/** Joins lists of group ids, and keeps the last ones. */
export function joinedIds(...lists: readonly (readonly string[])[]): string[] {
  return [...new Set(lists.flat())].filter((id) => id !== '').slice(-IDS_MAX)
}

/** @throws MqError badBody */
export function readLineage(fields: JsonFields): GroupLineage {
  return {
    id: fields.text('id'),
    replaces: fields.texts('replaces').slice(-IDS_MAX),
    follows: fields.texts('follows').slice(-IDS_MAX),
    replacedBy: fields.text('replacedBy', ''),
    proofs: fields.texts('proofs'),
  }
}

/** Reads the field `lineage`, which releases before 0.12.0 lack. */
export function lineageIn(fields: JsonFields): GroupLineage | undefined {
  const lineage = fields.optionalObject('lineage')
  return lineage && readLineage(lineage)
}

/** @throws MqError badBody */
export function readHolder(fields: JsonFields): NameHolder {
  return Object.assign(readLineage(fields), {
    members: Object.fromEntries(fields.table('members', readText)),
  })
}

/** Parses a name holder from a NameServer, where operators can write anything. Undefined if it is invalid. */
export function parseHolder(value: string | undefined): NameHolder | undefined {
  if (value === undefined) return undefined
  try {
    const holder = readHolder(JsonFields.ofBody(Buffer.from(value), 'holder of a name'))
    return holder.id === '' ? undefined : holder
  } catch (error) {
    if (error instanceof MqError) return undefined
    throw error
  }
}

/** Describes a Raft group for messages to operators. */
export function holderText({ id, members }: NameHolder): string {
  const addresses = Object.values(members).filter((address) => address !== '')
  return `${id === '' ? 'a group of an earlier release' : `group ${id}`} at ${addresses.join(', ')}`
}
