import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { errorKinds, MqError } from '../base/errors.ts'
import { ResponseCode, responseCodeName } from '../protocol/frame/response-code.ts'
import { RequestDispatcher } from './request-dispatcher.ts'
import { responseCodeOf } from './response-code-of.ts'
import { SERVER_ADDRESS, TestEnds, TestLog } from './test-kit/test-ends.ts'

const CODE = 900

async function responseTo(
  prepare: (dispatcher: RequestDispatcher) => void,
  command: { code: number; version?: number } = { code: CODE },
): Promise<{
  code: number
  remark: string | undefined
  fields: object
  log: readonly string[]
  isOpen: boolean
}> {
  const ends = new TestEnds()
  prepare(ends.dispatcher)
  await ends.listen()
  const response = await ends.result(ends.client().invoke(SERVER_ADDRESS, command, 3000))
  const isOpen = ends.server.connections.size === 1
  return {
    code: response.code,
    remark: response.remark,
    fields: { ...response.extFields },
    log: ends.log.lines,
    isOpen,
  }
}

describe('RequestDispatcher', () => {
  it('responds to an unknown code with REQUEST_CODE_NOT_SUPPORTED, and keeps the connection', async () => {
    const response = await responseTo(() => undefined)
    assert.equal(response.code, ResponseCode.REQUEST_CODE_NOT_SUPPORTED)
    assert(response.isOpen)
  })

  it('converts expected errors to response codes with their text, and does not log them', async () => {
    const fail = () => {
      throw new MqError('topicNotExist', 'topic orders does not exist', { fields: { a: 'b' } })
    }
    const response = await responseTo((dispatcher) => dispatcher.add({ [CODE]: fail }))
    assert.equal(response.code, ResponseCode.TOPIC_NOT_EXIST)
    assert.equal(response.remark, 'topic orders does not exist')
    assert.deepEqual(response.fields, { a: 'b' })
    assert.deepEqual(response.log, [])
  })

  it('does the same for asynchronous and fast handlers', async () => {
    const later = await responseTo((dispatcher) =>
      dispatcher.add({ [CODE]: () => Promise.reject(new MqError('busy', 'too much')) }),
    )
    assert.equal(later.code, ResponseCode.SYSTEM_BUSY)
    const fast = await responseTo((dispatcher) =>
      dispatcher.addFast({
        [CODE]: () => {
          throw new MqError('noPermission', 'not you')
        },
      }),
    )
    assert.equal(fast.code, ResponseCode.NO_PERMISSION)
  })

  it('responds to unexpected errors with code 1, and logs them', async () => {
    const response = await responseTo((dispatcher) =>
      dispatcher.add({
        [CODE]: () => {
          throw new TypeError('a fault of ours')
        },
      }),
    )
    assert.equal(response.code, ResponseCode.SYSTEM_ERROR)
    assert.deepEqual(response.log, ['request failed unexpectedly'])
    assert(response.isOpen)
  })

  it('responds with an error if a response is too large for a frame', async () => {
    const body = Buffer.alloc(17 * 1024 * 1024)
    for (const handler of [() => ({ body }), async () => ({ body })]) {
      const response = await responseTo((dispatcher) => dispatcher.add({ [CODE]: handler }))
      assert.equal(response.code, ResponseCode.SYSTEM_ERROR)
      assert.match(response.remark ?? '', /the response has 17825792 bytes/)
      assert(response.isOpen)
    }
  })

  it('responds when an asynchronous handler fails with any kind of error', async () => {
    const fail = () => Promise.reject(new MqError('badFrame', 'a request to a client that is too large'))
    const response = await responseTo((dispatcher) => dispatcher.add({ [CODE]: fail }))
    assert.equal(response.code, ResponseCode.SYSTEM_ERROR)
    assert(response.isOpen)
  })

  it('adds the header fields for errors of some codes', async () => {
    const response = await responseTo((dispatcher) => {
      dispatcher.errorFields = { [CODE]: { MSG_REGION: 'r' } }
      dispatcher.add({ [CODE]: () => Promise.reject(new MqError('busy', 'too much')) })
    })
    assert.deepEqual(response.fields, { MSG_REGION: 'r' })
  })

  it('adds the header fields of the error to those', async () => {
    const response = await responseTo((dispatcher) => {
      dispatcher.errorFields = { [CODE]: { MSG_REGION: 'r' } }
      const error = new MqError('busy', 'a slave', { fields: { isSlave: 'true' } })
      dispatcher.add({ [CODE]: () => Promise.reject(error) })
    })
    assert.deepEqual(response.fields, { MSG_REGION: 'r', isSlave: 'true' })
  })

  it('sends GO_AWAY to newer clients during shutdown, and still serves older ones', async () => {
    const shut = (dispatcher: RequestDispatcher): void => {
      dispatcher.add({ [CODE]: () => ({}) })
      dispatcher.isShuttingDown = true
    }
    assert.equal((await responseTo(shut, { code: CODE, version: 515 })).code, ResponseCode.GO_AWAY)
    assert.equal((await responseTo(shut, { code: CODE, version: 475 })).code, ResponseCode.SUCCESS)
  })

  it('rejects two handlers for the same code', () => {
    const dispatcher = new RequestDispatcher(new TestLog())
    dispatcher.add({ [CODE]: () => ({}) })
    assert.throws(() => dispatcher.addFast({ [CODE]: () => undefined }), { kind: 'internal' })
    assert.deepEqual(dispatcher.codes, [CODE])
  })
})

describe('responseCodeOf', () => {
  it('has a RocketMQ response code for every kind of error', () => {
    for (const kind of Object.keys(errorKinds)) {
      assert(responseCodeName(responseCodeOf(kind as keyof typeof errorKinds)), kind)
    }
  })
})
