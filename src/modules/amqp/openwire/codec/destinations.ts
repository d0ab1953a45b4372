import { KINDS, type Kind, parseName, parsePath, pathOf, SCHEMES } from '../../model/jms-message/address.ts'
import type { Destination } from '../../model/jms-message/destination.ts'
import { malformed, type Reader } from './reader.ts'
import type { Writer } from './writer.ts'

const FIRST_TYPE = 100

/** Reads a destination, which can be a comma-separated list. Null becomes an empty list. */
export function readDestinations(reader: Reader): readonly Destination[] {
  const kind = readKind(reader)
  if (!kind) return []
  const names = (reader.string() ?? '').split(',').map((name) => name.trim())
  return [...new Set(names)].filter(Boolean).map((name) => destinationOf(kind, name))
}

/** Skips a destination, and checks that it has a name, because a Java client disconnects at a nameless one. */
export function skipDestination(reader: Reader): void {
  if (!readKind(reader)) return
  if (!reader.flag() || reader.skip(reader.uint16()) === reader.at)
    throw malformed('a destination has no name')
}

export function writeDestinations(writer: Writer, destinations: readonly Destination[]): Writer {
  const [first] = destinations
  if (!first) return writer.flag(false)
  const names = destinations.map(
    (each) => (each.kind === first.kind ? '' : SCHEMES[indexOf(each)]) + nameOf(each),
  )
  return writer.type(FIRST_TYPE + indexOf(first)).string(names.join())
}

function readKind(reader: Reader): Kind | undefined {
  const type = reader.type()
  if (type === 0) return undefined
  const kind = KINDS[type - FIRST_TYPE]
  if (!kind) throw malformed(`a destination has the type ${type}`)
  return kind
}

function indexOf({ kind }: Destination): number {
  return kind === 'exchange' ? 0 : KINDS.indexOf(kind)
}

/** Returns a name that OpenWire clients accept: not blank, and with `,` and `?` escaped, which they parse as syntax. */
function nameOf(destination: Destination): string {
  const { kind, name: plain } = destination
  const name = kind === 'exchange' || (kind === 'queue' && parsePath(plain)) ? pathOf(destination) : plain
  return /[!-\uffff]/.test(name) ? name.replace(/[,?]/g, encodeURIComponent) : '_'
}

function destinationOf(outer: Kind, text: string): Destination {
  const named = parseName(text.replace(/%2C|%3F/g, decodeURIComponent), outer)
  return (named.kind === 'queue' && parsePath(named.name)) || named
}
