import { MqError } from '../../../../../base/errors.ts'
import { ConnectionCharge } from '../../../../../base/heap-budget.ts'
import type { HttpResponse } from '../../../../../base/http-server.ts'
import { firstFew } from '../../../../../base/written/first-few.ts'
import { USER_FILE_BYTES_MAX } from '../../../../../base/written/text.ts'
import { valueCountOf } from '../../../../../protocol/json/json-shape.ts'
import { type DefinitionsReport, problemCountOf } from '../../../model/types/definitions-report.ts'
import { allDefinitions, vhostDefinitions } from '../definitions/definitions-export.ts'
import { DefinitionsImport, readDefinitions } from '../definitions/definitions-import.ts'
import type { ApiRequest } from './api-request.ts'
import { queryGroup, queryOtherGroups } from './other-groups.ts'
import { productJson } from './overview.ts'
import { json, NO_CONTENT, streamedJson } from './responses.ts'
import { type Route, route } from './route.ts'

/** The estimated memory of a parsed file, per byte and per JSON value. */
const [PARSED_BYTES_PER_BYTE, VALUE_BYTES] = [3, 32]

export const definitionRoutes: readonly Route[] = [
  route('GET definitions/:vhost?', 'administrator', handleExport, { audit: 'changes' }),
  route('POST definitions/:vhost?', 'administrator', handleImport, { bodyBytesMax: USER_FILE_BYTES_MAX }),
]

async function handleExport(call: ApiRequest): Promise<HttpResponse> {
  const product = productJson(call)
  const users = call.users.all().filter(({ name }) => call.parts.accounts.principal(name)?.grants)
  const lists = call.names.has('vhost')
    ? vhostDefinitions(call.host)
    : allDefinitions(call.vhosts, users, await queryOtherGroups(call))
  return streamedJson({ rabbit_version: product.rabbitmq_version, ...product, ...lists })
}

async function runImport(call: ApiRequest, charge: ConnectionCharge): Promise<DefinitionsReport> {
  const vhost = call.names.has('vhost') ? call.host.name : undefined
  charge.reserve(PARSED_BYTES_PER_BYTE * call.body.length)
  const content = await uploadedFile(call)
  charge.reserve(VALUE_BYTES * (valueCountOf(content) ?? 0))
  const file = readDefinitions({ path: 'definitions', content, kind: 'invalidParameter' })
  return new DefinitionsImport(call.parts, {
    by: call.login,
    actor: call,
    vhost,
    forward: (group, lists) => queryGroup(call, group, '?report=true', lists),
  }).run([file])
}

async function handleImport(call: ApiRequest): Promise<HttpResponse> {
  const charge = new ConnectionCharge(call.broker.memory, 'definitions')
  const report = await runImport(call, charge).finally(() => charge.close())
  const { problems, taken } = report
  const linesOf = (some: typeof problems): string[] =>
    firstFew(
      some.map(({ item, reason }) => `${item}: ${reason}`),
      undefined,
      problemCountOf(some),
    )
  const failures = problems.filter(({ isFailure }) => isFailure)
  call.details = Object.entries({ ...taken, notTaken: problemCountOf(failures) })
    .map((pair) => pair.join('='))
    .join(' ')
  // Log the problems, because most tools do not show the body of a successful response.
  if (problems.length > 0)
    call.broker.host.log.warn(
      { problems: linesOf(problems.toReversed()) },
      'definitions were imported with problems',
    )
  if (failures.length > 0 && !call.flag('report'))
    return json(
      { error: 'bad_request', reason: `all was imported except: ${linesOf(failures).join('; ')}`, ...report },
      400,
    )
  return problems.length > 0 || call.flag('report') ? json(report) : NO_CONTENT
}

/** Returns the uploaded file: the request body, or the field `file` of a multipart form. */
async function uploadedFile({ body, request }: ApiRequest): Promise<Buffer> {
  const type = request.header('content-type') ?? ''
  if (!/^multipart\/form-data/i.test(type)) return body
  const form = await new Response(body, { headers: { 'content-type': type } }).formData().catch((cause) => {
    throw new MqError('badBody', 'the form is malformed', { cause })
  })
  return Buffer.from(await new Response(form.get('file')).arrayBuffer())
}
