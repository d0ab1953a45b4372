import { KINDS, parseName, parsePath, pathOf, SCHEMES } from '../../../protocol/jms/address.ts'
import type { Destination } from '../../../protocol/jms/destination.ts'

/** By the values of `x-opt-jms-dest` and `x-opt-jms-reply-to`. */
export const KIND_CAPABILITIES: readonly string[] = ['queue', 'topic', 'temporary-queue', 'temporary-topic']

/** @param kindCode applies to a plain name. Default: a queue */
export function destinationOf(address: string, kindCode: number): Destination {
  return parsePath(address) ?? parseName(address, KINDS[kindCode])
}

/** Qpid JMS shows an address as the name, so queues and topics get a prefix only if they need one. */
export function addressOf(destination: Destination): string {
  const { kind, name } = destination
  if (kind === 'exchange') return pathOf(destination)
  const isPlain =
    (kind === 'queue' || kind === 'topic') && (!name.includes('/') || destinationOf(name, 0).name === name)
  return isPlain ? name : SCHEMES[kindCodeOf(destination)] + name
}

export function kindCodeOf({ kind }: Destination): number {
  return KINDS.indexOf(kind === 'exchange' ? 'topic' : kind)
}
