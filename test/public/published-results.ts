import { objectOf, type Schema } from '#ternmq/dashboard/api/fields.ts'
import { ownFieldsOf, pathOf } from '#ternmq/dashboard/api/openapi.ts'
import { api } from '#ternmq/server/offers.ts'
import type { Entry } from './entry.ts'

/** The rows and records of the HTTP API: which route returns which, and their fields. */
export function publishedResults(): Entry[] {
  const ofRoutes = api.offers.flatMap((offer) => entries(pathOf(offer), objectOf(ownFieldsOf(offer)), false))
  // the prefix keeps them apart from the exported types
  const ofShapes = Object.entries(api.shapes).flatMap(([name, shape]) =>
    entries(`schemas/${name}`, shape, false),
  )
  return [...ofRoutes, ...ofShapes]
}

function entries(name: string, schema: Schema, isOptional: boolean): Entry[] {
  const own = { name, facts: factsOf(schema), isOptional, isGiven: false, isReceived: true }
  return [own, ...fieldEntries(name, schema.items ?? schema)]
}

function fieldEntries(owner: string, { allOf = [], properties = {} }: Schema): Entry[] {
  return [
    ...Object.entries(properties).flatMap(([name, field]) => entries(`${owner}.${name}`, field, true)),
    ...allOf.flatMap((part) => fieldEntries(owner, part)),
  ]
}

function factsOf({ $ref, allOf, items, type = [] }: Schema): string[] {
  if ($ref) return $ref.split('/').slice(-1)
  if (allOf)
    return allOf.flatMap((part) => factsOf(part).map((fact) => (part.$ref ? `extends ${fact}` : fact)))
  return items ? factsOf(items).map((fact) => `${fact}[]`) : [type].flat()
}
