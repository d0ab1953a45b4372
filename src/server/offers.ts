import { type ApiVerb, apiVerbsOf } from '../admin/calls/offers.ts'
import type { ModuleTools, Verb } from '../admin/verb.ts'
import type { OfferedApi } from '../dashboard/api/openapi.ts'
import { shapes as coreShapes } from '../dashboard/api/shapes.ts'
import { moduleShapes, moduleTools, verbFiles } from './generated/index.ts'

/** All admin commands, in the order of the docs. */
export const verbs: readonly Verb[] = Object.entries(verbFiles).flatMap(([word, lists]) =>
  lists.flat().filter(({ noun, name }) => (noun || name) === word),
)

/** The admin commands that the HTTP API and MCP expose. */
export const apiVerbs: readonly ApiVerb[] = apiVerbsOf(verbs)

export const api: OfferedApi = { offers: apiVerbs, shapes: Object.assign({}, coreShapes, ...moduleShapes) }

export const loadModuleTools = async (): Promise<readonly ModuleTools[]> => moduleTools
