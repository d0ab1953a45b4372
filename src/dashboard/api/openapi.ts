import type { Offer } from '../../admin/calls/offers.ts'
import { objectSchemaOf, schemaOf } from '../../admin/calls/option-schema.ts'
import { API_PREFIX } from '../routes.ts'
import { NDJSON_TYPE, OPENAPI_ROUTE } from './api-request.ts'
import { type Fields, listOf, objectOf, ref, type Schema, text } from './fields.ts'
import { schemas } from './schemas.ts'

const JSON_MEDIA = 'application/json'

/** `/api/v1/topic/create` */
export function pathOf({ words }: Offer): string {
  return `${API_PREFIX}${words.replace(' ', '/')}`
}

/** The methods of the route of a verb. */
export function methodsOf({ changes, changesWith }: Offer): readonly string[] {
  return changes && changesWith === undefined ? ['POST'] : ['GET', 'POST']
}

/** The operations of a route, by their method in small letters. */
type Operations = Readonly<Record<string, object>>

interface OpenApiDocument {
  readonly [field: string]: unknown
  readonly paths: Readonly<Record<string, Operations>>
}

/** The commands that a server offers, and the shapes of their results by name. */
export interface OfferedApi {
  readonly offers: readonly Offer[]
  readonly shapes: Fields
}

/** Describes the API in OpenAPI 3.1. Everything about a command comes from its declaration. */
export function openApiDocument({ offers, shapes }: OfferedApi, version: string): OpenApiDocument {
  return {
    openapi: '3.1.0',
    info: {
      title: 'TernMQ',
      version,
      description: 'The commands of ternmq, over HTTP. Each call has the rights of its user.',
      license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
    },
    // relative to this document, so that it is right behind a proxy with a prefix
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
      schemas: { ...schemas, ...shapes, ...Object.fromEntries(offers.flatMap(answersOf)) },
      responses: { Error: { description: 'An error', content: { [JSON_MEDIA]: named('Error') } } },
    },
  }
}

function named(name: string): object {
  return { schema: ref(name) }
}

/** `topicCreate` */
function idOf({ words }: Offer): string {
  return words.replace(/[ -](.)/g, (_, letter: string) => letter.toUpperCase())
}

/** `TopicCreateResult` */
function nameOf(offer: Offer, base: 'Result' | 'Line'): string {
  return idOf(offer).replace(/^./, (letter) => letter.toUpperCase()) + base
}

/** The fields of the result that depend on the verb. */
export function ownFieldsOf({ record, rows, ...offer }: Offer): Fields {
  const present = offer.present?.offer.rows
  const about = text('of a preview: what the rows show, or why there are none')
  return {
    ...(rows && { rows: listOf(ref(rows)) }),
    ...(record && { record: ref(record) }),
    ...(present && { present: objectOf({ about, rows: listOf(ref(present)) }) }),
  }
}

/** The schemas of a result, and of the lines of a stream. */
function answersOf(offer: Offer): [string, Schema][] {
  const own = ownFieldsOf(offer)
  const row = own.rows?.items
  return [
    [nameOf(offer, 'Result'), objectOf(own, 'Result')],
    [nameOf(offer, 'Line'), objectOf({ ...(row && { row }), ...own }, 'Line')],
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
  const state = { [JSON_MEDIA]: named('Session') }
  return {
    get: operation('session', 'show who is logged in, and whether a login is needed', state),
    post: {
      ...operation('logIn', 'log in, and get a cookie', state),
      requestBody: { required: true, content: { [JSON_MEDIA]: named('Login') } },
    },
    delete: operation('logOut', 'log out', state),
  }
}

function pathsOf(offer: Offer): [string, Operations][] {
  const { changes, changesWith, options, verb } = offer
  const path = pathOf(offer)
  const id = idOf(offer)
  const tags = [verb.noun || verb.name]
  const parameters = Object.entries(options)
    .filter(([name]) => !changes || (name !== changesWith && name !== 'preview'))
    .map(([name, option]) => ({ name, in: 'query', required: option.isRequired, schema: schemaOf(option) }))
  const schema = objectSchemaOf(options)
  const requestBody = { required: schema.required.length > 0, content: { [JSON_MEDIA]: { schema } } }
  const result = { [JSON_MEDIA]: named(nameOf(offer, 'Result')), [NDJSON_TYPE]: named(nameOf(offer, 'Line')) }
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
