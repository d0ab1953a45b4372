import type { Declaration } from './declaration.ts'

/** A request of TernMQ's tools that a module handles. Rights, audit and the behaviour at replicas follow from it. */
export interface AdminCall extends Declaration {
  /** For the audit log and for errors. */
  readonly name: string
  /** Its code in the header. A server does not start if two requests have the same. */
  readonly code: number
  /** The field of its JSON result that the audit log shows as the number of deleted messages. */
  readonly deletedField?: string
}

/** Declares calls by their names, each with its code. */
export function adminCalls<Name extends string>(
  table: Readonly<Record<Name, readonly [code: number, declaration: Omit<AdminCall, 'name' | 'code'>]>>,
): Readonly<Record<Name, AdminCall>> {
  const names = Object.keys(table) as Name[]
  const calls = names.map((name) => [name, { ...table[name][1], name, code: table[name][0] }])
  return Object.fromEntries(calls)
}
