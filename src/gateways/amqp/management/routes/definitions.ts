import { MqError } from '../../../../base/errors.ts'
import type { HttpResponse } from '../../../../base/http-server.ts'
import { firstFew } from '../../../../base/written/first-few.ts'
import { WRITTEN_BYTES_MAX } from '../../../../base/written/text.ts'
import { allDefinitions, hostDefinitions } from '../definitions/definitions-export.ts'
import { DefinitionsImport, readDefinitions } from '../definitions/definitions-import.ts'
import type { Call } from './call.ts'
import { otherParts, partOf } from './other-groups.ts'
import { productJson } from './overview.ts'
import { json, longJson, NO_CONTENT } from './responses.ts'
import { type Route, route } from './route.ts'

export const definitionRoutes: readonly Route[] = [
  route('GET definitions/:vhost?', 'administrator', exported, { audit: 'changes' }),
  route('POST definitions/:vhost?', 'administrator', imported, { bodyBytesMax: WRITTEN_BYTES_MAX }),
]

async function exported(call: Call): Promise<HttpResponse> {
  const product = productJson(call)
  const users = call.users.all().filter(({ name }) => call.parts.accounts.principal(name)?.grants)
  const lists = call.names.has('vhost')
    ? hostDefinitions(call.host)
    : allDefinitions(call.hosts, users, await otherParts(call))
  return longJson({ rabbit_version: product.rabbitmq_version, ...product, ...lists })
}

async function imported(call: Call): Promise<HttpResponse> {
  const vhost = call.names.has('vhost') ? call.host.name : undefined
  const file = readDefinitions({
    path: 'definitions',
    content: await uploaded(call),
    kind: 'invalidParameter',
  })
  const report = await new DefinitionsImport(call.parts, {
    by: call.login.name,
    actor: call,
    vhost,
    forward: (group, lists) => partOf(call, group, '?report=true', lists),
  }).run([file])
  const { problems, taken } = report
  const linesOf = (some: typeof problems): string[] =>
    firstFew(some.map(({ item, reason }) => `${item}: ${reason}`))
  const failures = problems.filter(({ isFailure }) => isFailure)
  call.details = Object.entries({ ...taken, notTaken: failures.length })
    .map((pair) => pair.join('='))
    .join(' ')
  // most tools do not show the body of a success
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

/** The body, or the field `file` of a form. */
async function uploaded({ body, request }: Call): Promise<Buffer> {
  const type = request.header('content-type') ?? ''
  if (!/^multipart\/form-data/i.test(type)) return body
  const form = await new Response(body, { headers: { 'content-type': type } }).formData().catch((cause) => {
    throw new MqError('badBody', 'the form is malformed', { cause })
  })
  return Buffer.from(await new Response(form.get('file')).arrayBuffer())
}
