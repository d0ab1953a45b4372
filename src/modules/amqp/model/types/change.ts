import type { DestinationKind, ExchangeDefinition, HostSettings, Policy } from './definitions.ts'

export type PolicyKind = 'policy' | 'operatorPolicy'

/** Source, kind, destination, key, and `textOf` the arguments. */
export type BindingRow = readonly [string, DestinationKind, string, string, string]

/** A change of a virtual host. The journal has `[host, change]` as JSON, so the names are a stored format. */
export type Change =
  | readonly ['+host', HostSettings]
  /** The id of its entry in the catalogue. */
  | readonly ['+id', string]
  | readonly ['-host']
  | readonly ['+exchange', ExchangeDefinition]
  /** Also removes the bindings from and to it. */
  | readonly ['-exchange', string]
  /** Removes the bindings to a queue. */
  | readonly ['-queue', string]
  | readonly ['+binding' | '-binding', BindingRow]
  | readonly ['+policy', PolicyKind, Policy]
  | readonly ['-policy', PolicyKind, string]
