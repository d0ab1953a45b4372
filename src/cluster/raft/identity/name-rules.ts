import type { GroupLineage, NameHolder } from '../../../protocol/model/group-lineage.ts'

/** What one NameServer showed about a brokerName when it last responded. */
export interface NamesrvObservation {
  /** The Raft group that holds the name at this NameServer. */
  readonly holder: NameHolder | undefined
  /** The weight of this NameServer's vote. Below 1 for an embedded one that namesrvAddr lacks or lists differently. */
  readonly weight: number
  /** Whether the name's holder is another group whose leader has responded. */
  readonly isLed: boolean
  /** Whether the routes have had no broker of another group for a while. `isLeaderless` is the same for leaders. */
  readonly isDeserted: boolean
  readonly isLeaderless: boolean
}

/** What a member knows when it decides whether its Raft group may use the brokerName. */
export interface NameEvidence {
  readonly own: NameHolder
  readonly sightings: readonly NamesrvObservation[]
  /** Another Raft group to which a majority of the members in this member's dLegerPeers belong. */
  readonly surrounding: NameHolder | undefined
  /** Another group that was seen serving under this name earlier. */
  readonly remembered: NameHolder | undefined
  /** Whether another member of this group leads, and so has found the name free. */
  readonly hasLeader: boolean
  /** Returns a name holder's claims about its predecessor groups, without those that it cannot prove. */
  readonly provenPart: (holder: NameHolder) => GroupLineage
}

/** Another Raft group to which a member must leave the brokerName. */
export interface RivalGroup {
  readonly holder: NameHolder
  /** Whether the rival has served clients. It then keeps the name even if it is down or the NameServers forget it. */
  readonly isLasting: boolean
}

/** Finds the group to which a member's group must leave the name. @returns undefined if its group may serve */
export function rivalOfMember({
  hasLeader,
  own,
  provenPart,
  remembered,
  sightings,
  surrounding,
}: NameEvidence): RivalGroup | undefined {
  const others = sightings.flatMap((each) => (each.holder && !mayTakeName(own, each) ? [each.holder] : []))
  const isLed = ({ id }: NameHolder): boolean =>
    sightings.some((each) => each.isLed && each.holder?.id === id)
  const successors = others.filter((other) => isPredecessorOf(own, other))
  const proven = successors.find((other) => isLed(other) || isPredecessorOf(own, provenPart(other)))
  // A successor group without a proof may be a restore with another haSecret, so it counts while its entry exists.
  const successor = proven ?? successors[0]
  if (successor) return { holder: successor, isLasting: proven !== undefined }
  if (hasLeader) return undefined
  if (surrounding && !isPredecessorOf(surrounding, own)) return { holder: surrounding, isLasting: true }
  // Count the NameServers' votes, as they can disagree: an embedded NameServer's data belongs to its own store.
  const countOf = ({ id }: NameHolder): number =>
    sightings.reduce((sum, { holder, weight }) => sum + (holder?.id === id ? weight : 0), 0)
  // Ignore predecessor groups: they give up the name when they read one entry of this group.
  const contenders = countOf(own) < 1 ? others : others.filter((other) => !isPredecessorOf(other, own))
  const holder = contenders.find(
    (other) =>
      (countOf(other) - countOf(own) ||
        memberCountOf(other) - memberCountOf(own) ||
        (other.id < own.id ? 1 : -1)) > 0,
  )
  if (holder) return { holder, isLasting: isLed(holder) }
  if (!remembered || countOf(own) > 0 || isGivenUp(remembered, own)) return undefined
  return { holder: remembered, isLasting: true }
}

/**
 * Finds a Raft group that prevents this store from founding one. `own` is its former group, with the new members.
 * @returns undefined if the store may found one
 */
export function rivalOfFounder({ own, remembered, sightings }: NameEvidence): RivalGroup | undefined {
  const led = sightings.find(({ holder, isLed }) => isLed && holder && !isGivenUp(holder, own))?.holder
  const lasting = led ?? (remembered && !isGivenUp(remembered, own) ? remembered : undefined)
  if (lasting) return { holder: lasting, isLasting: true }
  for (const { holder, isDeserted, isLeaderless } of sightings)
    if (holder && !isGivenUp(holder, own) && !(holder.id === own.id ? isLeaderless : isDeserted))
      return { holder, isLasting: false }
  return undefined
}

/** Whether a group has the name at a NameServer, or may take it regardless of the other NameServers. */
export function mayTakeName(own: NameHolder, { holder, isDeserted }: NamesrvObservation): boolean {
  if (!holder || holder.id === own.id) return true
  if (holder.replaces.includes(own.id)) return own.replaces.includes(holder.id)
  return isGivenUp(holder, own) || (isDeserted && own.follows.includes(holder.id))
}

/** Whether this group has replaced another, or has all of its addresses, so that the other cannot run. */
function isGivenUp({ id, members }: NameHolder, own: NameHolder): boolean {
  const addresses = Object.values(own.members)
  return (
    own.replaces.includes(id) ||
    Object.values(members).every((address) => address !== '' && addresses.includes(address))
  )
}

/** Whether the second group claims to be a successor of the first. */
export function isPredecessorOf({ id }: GroupLineage, { follows, replaces }: GroupLineage): boolean {
  return replaces.includes(id) || follows.includes(id)
}

function memberCountOf({ members }: NameHolder): number {
  return Object.keys(members).length
}
