import type { DestinationKind, ExchangeDefinition, Policy, VhostSettings } from './definitions.ts'

export type PolicyKind = 'policy' | 'operatorPolicy'

/** A stored binding: source, destination kind, destination, key, and the arguments as JSON. */
export type BindingRow = readonly [string, DestinationKind, string, string, string]

/** A change to a virtual host. The journal stores `[vhost, change]` as JSON, so these names must not change. */
export type Change =
  | readonly ['+host', VhostSettings]
  /** Sets the id of the virtual host's catalogue entry. */
  | readonly ['+id', string]
  | readonly ['-host']
  | readonly ['+exchange', ExchangeDefinition]
  /** Deletes an exchange, with the bindings from and to it. */
  | readonly ['-exchange', string]
  /** Removes the bindings to a queue. */
  | readonly ['-queue', string]
  | readonly ['+binding' | '-binding', BindingRow]
  | readonly ['+policy', PolicyKind, Policy]
  | readonly ['-policy', PolicyKind, string]
