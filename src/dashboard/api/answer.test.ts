import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { CallResult } from '../../admin/calls/call-verb.ts'
import { MqError } from '../../base/errors.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { api } from '../../server/offers.ts'
import { TestExchange } from '../test-kit/test-exchange.ts'
import { type AnswerParts, answer } from './answer.ts'
import type { ApiRequest } from './api-request.ts'
import { openApiDocument } from './openapi.ts'

const RESULT: CallResult = { notes: [], warnings: [], command: 'ternmq' }
const LARGE_ROW = { type: 'row', row: { body: 'x'.repeat(400_000) } } as const

async function asked(
  target: string,
  given: Partial<ApiRequest> & { readonly json?: unknown; readonly isHeld?: boolean } = {},
  run: AnswerParts['run'] = async () => RESULT,
) {
  const [route = '', query = ''] = target.split('?')
  const body = given.json === undefined ? undefined : Buffer.from(JSON.stringify(given.json))
  const caller = { owner: '', credentials: undefined, address: '' }
  const request = {
    route,
    query,
    body,
    caller,
    method: body ? 'POST' : 'GET',
    isStream: false,
    isReadOnly: false,
  }
  const [reply, clock] = [new TestExchange(''), new VirtualClock(0)]
  if (given.isHeld) reply.held = []
  void answer({ ...request, ...given }, reply, {
    api,
    clock,
    run,
    version: '1',
    signal: new AbortController().signal,
  })
  await clock.advance(0)
  return { reply, clock }
}

describe('answer', () => {
  it('has a status for each mistake', async () => {
    const topic = { topic: 't' }
    for (const [target, given, statusCode, kind] of [
      ['store/check', {}, 404, 'notFound'],
      ['topic/create.csv?topic=t', {}, 404, 'notFound'],
      ['topic/create?topic=t', {}, 405, 'wrongMethod'],
      ['group/readable?group=g&topic=t&readable=false', {}, 405, 'wrongMethod'],
      ['topic/list', { method: 'DELETE' }, 405, 'wrongMethod'],
      ['topic/route?topic=a&topic=b', {}, 400, 'invalidParameter'],
      ['topic/create?preview=true', { json: topic }, 400, 'invalidParameter'],
      ['topic/list', { json: [] }, 400, 'invalidParameter'],
      ['tail?topic=t', {}, 400, 'invalidParameter'],
      ['topic/create', { json: topic, isReadOnly: true }, 403, 'readOnly'],
      ['topic/create', { json: { ...topic, preview: true }, isReadOnly: true }, 200, undefined],
    ] as const) {
      const { reply } = await asked(target, given)
      assert.deepEqual([reply.statusCode, reply.json.kind], [statusCode, kind], target)
    }
  })

  it('does not repeat a body that is not JSON', async () => {
    const { reply } = await asked('acl/create-user', {
      method: 'POST',
      body: Buffer.from('{"password":s3cret}'),
    })
    assert.equal(reply.statusCode, 400)
    assert.doesNotMatch(reply.text, /s3cret/)
  })
})

describe('a stream', () => {
  it('shows that it is alive, and ends with the error of its verb', async () => {
    let fail = (_: Error): void => undefined
    const run = (): Promise<CallResult> =>
      new Promise((_, reject) => {
        fail = reject
      })
    const { reply, clock } = await asked('tail?topic=t', { isStream: true }, run)
    await clock.advance(15_000)
    fail(new MqError('timeout', 'late'))
    await reply.closed
    assert.deepEqual(
      reply.lines.map(({ type, statusCode }) => statusCode ?? type),
      ['alive', 'alive', 504],
    )
    assert.equal(clock.timerCount, 0)
  })

  for (const [route, early, types] of [
    ['message/export', 3, ['alive', ...new Array(10).fill('row'), 'result']],
    ['tail', 10, ['alive', 'row', 'row', 'row', 7, 'result']],
  ] as const)
    it(`of ${route} keeps few rows for a slow reader`, async () => {
      let made = 0
      const { reply, clock } = await asked(
        `${route}?topic=t`,
        { isStream: true, isHeld: true },
        async (_, { onEvent, whenRead }) => {
          for (; made < 10; made++) {
            await whenRead?.()
            onEvent?.(LARGE_ROW)
          }
          return RESULT
        },
      )
      assert.equal(made, early)
      reply.read()
      await clock.advance(1)
      assert.deepEqual(
        reply.lines.map(({ type, count }) => count ?? type),
        types,
      )
    })
})

describe('a download', () => {
  it('has the rows as text for spreadsheets', async () => {
    const result = { ...RESULT, columns: ['topic'], rows: [{ topic: '=1+1', other: 1 }] }
    const { reply } = await asked('topic/list.csv', {}, async () => result)
    assert.equal(reply.text, "\ufefftopic\r\n'=1+1\r\n")
    assert.equal(reply.headers['content-disposition'], 'attachment; filename="topic-list.csv"')
  })

  it('has the status of an early error, and breaks off at a late one', async () => {
    for (const isLate of [false, true]) {
      const { reply } = await asked('message/export.ndjson?topic=t', {}, async (_, { onEvent }) => {
        if (isLate) onEvent?.(LARGE_ROW)
        throw new MqError('connectionLost', 'gone')
      })
      assert.deepEqual([reply.statusCode, reply.isDestroyed], isLate ? [200, true] : [502, false])
    }
  })
})

it('the OpenAPI document has no operation twice, and no broken reference', () => {
  const document = openApiDocument(api, '1')
  const text = JSON.stringify(document)
  const ids = text.match(/"operationId":"\w+"/g) ?? []
  assert.equal(new Set(ids).size, Object.values(document.paths).flatMap(Object.keys).length)
  for (const [, path = ''] of text.matchAll(/"\$ref":"#\/([^"]+)"/g))
    assert.ok(
      path.split('/').reduce((part: object, name) => Reflect.get(part, name), document),
      path,
    )
  assert.deepEqual(Object.keys(document.paths['/api/v1/topic/delete'] ?? {}), ['post'])
})
