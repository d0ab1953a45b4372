/** The part of JSON Schema that describes results. */
export interface Schema {
  readonly type?: string | readonly string[]
  readonly description?: string | undefined
  readonly $ref?: string
  readonly items?: Schema
  readonly properties?: Fields
  readonly additionalProperties?: Schema
  readonly allOf?: readonly Schema[]
}

/** Schemas by the name of their field. */
export type Fields = Readonly<Record<string, Schema>>

/** Makes the schema of a field. It needs a description where its name is not enough. */
type Field = (description?: string) => Schema

export const text: Field = (description) => ({ type: 'string', description })
export const count: Field = (description) => ({ type: 'integer', description })
export const decimal: Field = (description) => ({ type: 'number', description })
export const yesOrNo: Field = (description) => ({ type: 'boolean', description })
export const texts: Field = (description) => listOf(text(), description)

export function listOf(items: Schema, description?: string): Schema {
  return { type: 'array', items, description }
}

/** @param name of a schema in the components of the document */
export function ref(name: string): Schema {
  return { $ref: `#/components/schemas/${name}` }
}

/** @param base the name of a schema whose fields it has too */
export function objectOf(properties: Fields, base?: string): Schema {
  const own = { type: 'object', properties }
  return base === undefined ? own : { allOf: [ref(base), own] }
}

/** Fields of one type that need no description. */
export function plain(field: Field, ...names: readonly string[]): Fields {
  return Object.fromEntries(names.map((name) => [name, field()]))
}

/** The three fields that `timeCells` makes. */
export function time(name: string, about: string): Fields {
  return {
    [name]: text(`${about}, in the time zone of the server. Empty if there is none`),
    [`${name}Iso`]: { type: ['string', 'null'], description: `${name} in ISO 8601, with its zone` },
    [`${name}Ms`]: { type: ['integer', 'null'], description: `${name} in ms since 1970` },
  }
}
