import { createRequire } from 'node:module'
import { errnoOf } from '../../errors.ts'

/** Loads an optional package. Undefined if it is not installed. */
export function loadOptionalPackage(name: string): unknown {
  try {
    return createRequire(import.meta.url)(name)
  } catch (error) {
    if (errnoOf(error) === 'MODULE_NOT_FOUND') return undefined
    throw error
  }
}
