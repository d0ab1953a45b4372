import assert from 'node:assert/strict'
import { it } from 'node:test'
import { MqError } from '../../base/errors.ts'
import { Scope } from '../../base/scope.ts'
import { testHost } from '../../broker/test-kit/broker-fixture.ts'
import type { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { GroupCalls } from './group-calls.ts'
import type { Command, SurveyParts } from './survey.ts'

const [MAPPED, DIRECT] = ['127.0.0.1:21921', '127.0.0.1:10921']

it('GroupCalls does not take a broker for down whose direct address it learns during the call', async () => {
  const host = testHost()
  const route = {
    brokerDatas: [{ cluster: 'c', brokerName: 'b', brokerAddrs: { 0: MAPPED } }],
    queueDatas: [],
  }
  const dialled: string[] = []
  let way = MAPPED
  const client: SurveyParts['client'] = Object.assign(Object.create(null), {
    direct: { waysTo: () => [way] },
    invoke: async (_address: string, { code }: Command) => {
      if (code === RequestCode.GET_ROUTEINFO_BY_TOPIC) {
        way = DIRECT
        return { code: ResponseCode.SUCCESS, body: Buffer.from(JSON.stringify(route)) }
      }
      dialled.push(way)
      if (way === MAPPED) throw new MqError('connectionLost', 'ECONNREFUSED')
      return { code: ResponseCode.NO_PERMISSION }
    },
  })
  const copy: EntryLog = Object.assign(Object.create(null), {
    get: () => ({ members: [{ address: MAPPED }] }),
  })
  const parts = { host, client, scope: new Scope(host.clock), namesrvAddrs: ['n:1', 'n:2'], clusterName: 'c' }
  const answers = await new GroupCalls(parts, () => copy).statusesOf('b')
  assert.deepEqual([...answers], [[MAPPED, 'foreign']])
  assert.deepEqual(dialled, [MAPPED, DIRECT])
})
