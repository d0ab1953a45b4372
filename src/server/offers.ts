import type { Offer } from '../admin/calls/offers.ts'
import { offersOf } from '../admin/calls/offers.ts'
import type { ModuleTools, Verb } from '../admin/verb.ts'
import type { OfferedApi } from '../dashboard/api/openapi.ts'
import { shapes as coreShapes } from '../dashboard/api/shapes.ts'
import { moduleShapes, moduleTools, verbFiles } from './generated/index.ts'

/** All commands, in the order of the docs. */
export const verbs: readonly Verb[] = Object.entries(verbFiles).flatMap(([word, lists]) =>
  lists.flat().filter(({ noun, name }) => (noun || name) === word),
)

/** What the HTTP API and MCP offer. */
export const offers: readonly Offer[] = offersOf(verbs)

export const api: OfferedApi = { offers, shapes: Object.assign({}, coreShapes, ...moduleShapes) }

export const offeredTools = async (): Promise<readonly ModuleTools[]> => moduleTools
