import type { RequestDeclaration } from './declaration.ts'

/** An admin request from TernMQ's tools that a module handles, with its permission, audit and replica rules. */
export interface AdminCall extends RequestDeclaration {
  /** The request's name in the audit log and in errors. */
  readonly name: string
  /** The request code in the header. A server refuses to start if two requests share a code. */
  readonly code: number
  /** The field of the JSON result that the audit log shows as the number of deleted messages. */
  readonly deletedField?: string
}

/** Declares a set of admin requests by name, each with its request code. */
export function adminCalls<Name extends string>(
  table: Readonly<Record<Name, readonly [code: number, declaration: Omit<AdminCall, 'name' | 'code'>]>>,
): Readonly<Record<Name, AdminCall>> {
  const names = Object.keys(table) as Name[]
  const calls = names.map((name) => [name, { ...table[name][1], name, code: table[name][0] }])
  return Object.fromEntries(calls)
}
