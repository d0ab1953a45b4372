import type { GroupLineage, NameHolder } from '../../../protocol/model/group-lineage.ts'

/** What one NameServer showed when it last responded. */
export interface Sighting {
  /** The group that has the name there. */
  readonly holder: NameHolder | undefined
  /** Below 1 for an embedded NameServer that namesrvAddr lacks, or has under another address. */
  readonly weight: number
  /** Whether that is another group, and its leader has responded. */
  readonly isLed: boolean
  /** Whether the routes have had no other group's broker for a while; and no other group's leader. */
  readonly isDeserted: boolean
  readonly isLeaderless: boolean
}

/** What a member knows when it decides whether its group may use the name. */
export interface Evidence {
  readonly own: NameHolder
  readonly sightings: readonly Sighting[]
  /** Another group that has a majority of this member's dLegerPeers. */
  readonly surrounding: NameHolder | undefined
  /** A group that was seen in service earlier. */
  readonly remembered: NameHolder | undefined
  /** Whether another member of this group leads, and so has found the name free. */
  readonly hasLeader: boolean
  /** See `SuccessionProofs`. */
  readonly provenPart: (holder: NameHolder) => GroupLineage
}

/** The group to which a member leaves the name. */
export interface Rival {
  readonly holder: NameHolder
  /** Whether it has been in service. It then keeps the name while it is down, or the NameServers forget it. */
  readonly isLasting: boolean
}

/** Decides for a member of a group. @returns undefined if the group may serve */
export function rivalOfMember({
  hasLeader,
  own,
  provenPart,
  remembered,
  sightings,
  surrounding,
}: Evidence): Rival | undefined {
  const others = sightings.flatMap((each) => (each.holder && !mayTake(own, each) ? [each.holder] : []))
  const isLed = ({ id }: NameHolder): boolean =>
    sightings.some((each) => each.isLed && each.holder?.id === id)
  const successors = others.filter((other) => isEarlier(own, other))
  const proven = successors.find((other) => isLed(other) || isEarlier(own, provenPart(other)))
  // one without a proof may be a restore with another haSecret, so it counts while its entry exists
  const successor = proven ?? successors[0]
  if (successor) return { holder: successor, isLasting: proven !== undefined }
  if (hasLeader) return undefined
  if (surrounding && !isEarlier(surrounding, own)) return { holder: surrounding, isLasting: true }
  // NameServers can disagree, because an embedded one comes with its store
  const countOf = ({ id }: NameHolder): number =>
    sightings.reduce((sum, { holder, weight }) => sum + (holder?.id === id ? weight : 0), 0)
  // an earlier group yields when it reads one entry of this group
  const contenders = countOf(own) < 1 ? others : others.filter((other) => !isEarlier(other, own))
  const holder = contenders.find(
    (other) =>
      (countOf(other) - countOf(own) || sizeOf(other) - sizeOf(own) || (other.id < own.id ? 1 : -1)) > 0,
  )
  if (holder) return { holder, isLasting: isLed(holder) }
  if (!remembered || countOf(own) > 0 || isGivenUp(remembered, own)) return undefined
  return { holder: remembered, isLasting: true }
}

/**
 * Decides for a store that could begin a group. `own` is the group that it was in before, with the new members.
 * @returns undefined if it may
 */
export function rivalOfFounder({ own, remembered, sightings }: Evidence): Rival | undefined {
  const led = sightings.find(({ holder, isLed }) => isLed && holder && !isGivenUp(holder, own))?.holder
  const lasting = led ?? (remembered && !isGivenUp(remembered, own) ? remembered : undefined)
  if (lasting) return { holder: lasting, isLasting: true }
  for (const { holder, isDeserted, isLeaderless } of sightings)
    if (holder && !isGivenUp(holder, own) && !(holder.id === own.id ? isLeaderless : isDeserted))
      return { holder, isLasting: false }
  return undefined
}

/** Whether a group has the name at a NameServer, or may take it whatever the others show. */
export function mayTake(own: NameHolder, { holder, isDeserted }: Sighting): boolean {
  if (!holder || holder.id === own.id) return true
  if (holder.replaces.includes(own.id)) return own.replaces.includes(holder.id)
  return isGivenUp(holder, own) || (isDeserted && own.follows.includes(holder.id))
}

/** A group whose addresses all belong to this one now cannot run. */
function isGivenUp({ id, members }: NameHolder, own: NameHolder): boolean {
  const addresses = Object.values(own.members)
  return (
    own.replaces.includes(id) ||
    Object.values(members).every((address) => address !== '' && addresses.includes(address))
  )
}

/** Whether the second group claims to be a successor of the first. */
export function isEarlier({ id }: GroupLineage, { follows, replaces }: GroupLineage): boolean {
  return replaces.includes(id) || follows.includes(id)
}

function sizeOf({ members }: NameHolder): number {
  return Object.keys(members).length
}
