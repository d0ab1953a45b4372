import type { ApiVerb } from '../../admin/calls/offers.ts'
import { objectSchemaOf, schemaOf } from '../../admin/calls/option-schema.ts'
import { API_PREFIX } from '../routes.ts'
import { NDJSON_TYPE, OPENAPI_ROUTE } from './api-request.ts'
import { type Fields, listOf, objectOf, ref, type Schema, text } from './fields.ts'
import { schemas } from './schemas.ts'

const JSON_MEDIA = 'application/json'

/** Returns a command's API path, such as `/api/v1/topic/create`. */
export function pathOf({ words }: ApiVerb): string {
  return `${API_PREFIX}${words.replace(' ', '/')}`
}

/** Returns the HTTP methods that a command's route allows. */
export function methodsOf({ changes, changesWith }: ApiVerb): readonly string[] {
  return changes && changesWith === undefined ? ['POST'] : ['GET', 'POST']
}

/** The OpenAPI operations of a route, by lowercase HTTP method. */
type Operations = Readonly<Record<string, object>>

interface OpenApiDocument {
  readonly [field: string]: unknown
  readonly paths: Readonly<Record<string, Operations>>
}

/** The commands that the API offers, and the named schemas of their results. */
export interface OfferedApi {
  readonly offers: readonly ApiVerb[]
  readonly shapes: Fields
}

/** Builds the OpenAPI 3.1 document from the declarations of the commands. */
export function openApiDocument({ offers, shapes }: OfferedApi, version: string): OpenApiDocument {
  return {
    openapi: '3.1.0',
    info: {
      title: 'TernMQ',
      version,
      description: 'The commands of ternmq, over HTTP. Each call has the rights of its user.',
      license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
    },
    // The URL is relative to this document, so that it also works behind a proxy with a path prefix.
    servers: [{ url: '../..' }],
    security: [{ basic: [] }, {}],
    paths: {
      [`${API_PREFIX}session`]: sessionOperations(),
      [`${API_PREFIX}${OPENAPI_ROUTE}`]: {
        get: operation('openApi', 'this document', { [JSON_MEDIA]: { schema: { type: 'object' } } }),
      },
      ...Object.fromEntries(offers.flatMap(pathsOf)),
    },
    components: {
      securitySchemes: {
        basic: { type: 'http', scheme: 'basic', description: 'User and secret. Required if users exist.' },
      },
      schemas: { ...schemas, ...shapes, ...Object.fromEntries(offers.flatMap(responseSchemasOf)) },
      responses: {
        Error: { description: 'An error', content: { [JSON_MEDIA]: mediaTypeWithSchema('Error') } },
      },
    },
  }
}

function mediaTypeWithSchema(name: string): object {
  return { schema: ref(name) }
}

/** Returns a command's OpenAPI operation id, such as `topicCreate`. */
function operationIdOf({ words }: ApiVerb): string {
  return words.replace(/[ -](.)/g, (_, letter: string) => letter.toUpperCase())
}

/** Returns the name of a command's schema, such as `TopicCreateResult`. */
function schemaNameOf(offer: ApiVerb, base: 'Result' | 'Line'): string {
  return operationIdOf(offer).replace(/^./, (letter) => letter.toUpperCase()) + base
}

/** Returns the schemas of the result fields that only this command has, such as its rows. */
export function ownFieldsOf({ record, rows, ...offer }: ApiVerb): Fields {
  const present = offer.present?.offer.rows
  const about = text('of a preview: what the rows show, or why there are none')
  return {
    ...(rows && { rows: listOf(ref(rows)) }),
    ...(record && { record: ref(record) }),
    ...(present && { present: objectOf({ about, rows: listOf(ref(present)) }) }),
  }
}

/** Returns a command's two named schemas: for its JSON result, and for a line of its NDJSON stream. */
function responseSchemasOf(offer: ApiVerb): [string, Schema][] {
  const own = ownFieldsOf(offer)
  const row = own.rows?.items
  return [
    [schemaNameOf(offer, 'Result'), objectOf(own, 'Result')],
    [schemaNameOf(offer, 'Line'), objectOf({ ...(row && { row }), ...own }, 'Line')],
  ]
}

function operation(operationId: string, summary: string, content: object): object {
  const responses = {
    200: { description: 'The result', content },
    default: { $ref: '#/components/responses/Error' },
  }
  return { operationId, summary, responses }
}

function sessionOperations(): Operations {
  const state = { [JSON_MEDIA]: mediaTypeWithSchema('Session') }
  return {
    get: operation('session', 'show who is logged in, and whether a login is needed', state),
    post: {
      ...operation('logIn', 'log in, and get a cookie', state),
      requestBody: { required: true, content: { [JSON_MEDIA]: mediaTypeWithSchema('Login') } },
    },
    delete: operation('logOut', 'log out', state),
  }
}

function pathsOf(offer: ApiVerb): [string, Operations][] {
  const { changes, changesWith, options, verb } = offer
  const path = pathOf(offer)
  const id = operationIdOf(offer)
  const tags = [verb.noun || verb.name]
  const parameters = Object.entries(options)
    .filter(([name]) => !changes || (name !== changesWith && name !== 'preview'))
    .map(([name, option]) => ({ name, in: 'query', required: option.isRequired, schema: schemaOf(option) }))
  const schema = objectSchemaOf(options)
  const requestBody = { required: schema.required.length > 0, content: { [JSON_MEDIA]: { schema } } }
  const result = {
    [JSON_MEDIA]: mediaTypeWithSchema(schemaNameOf(offer, 'Result')),
    [NDJSON_TYPE]: mediaTypeWithSchema(schemaNameOf(offer, 'Line')),
  }
  const hasGet = methodsOf(offer).includes('GET')
  const own = {
    ...(hasGet && { get: { ...operation(id, verb.about, result), tags, parameters } }),
    post: { ...operation(hasGet ? `${id}Post` : id, verb.about, result), tags, requestBody },
  }
  const download = (format: string, name: string, media: string): [string, Operations] => {
    const content = { [media]: { schema: { type: 'string' } } }
    return [
      `${path}.${format}`,
      { get: { ...operation(id + name, `${verb.about}, as a file`, content), tags, parameters } },
    ]
  }
  if (changes) return [[path, own]]
  return [[path, own], download('csv', 'Csv', 'text/csv'), download('ndjson', 'Ndjson', NDJSON_TYPE)]
}
