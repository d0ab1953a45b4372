import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MqError } from '../../base/errors.ts'
import { Scope } from '../../base/scope.ts'
import { testHost } from '../../broker/test-kit/broker-fixture.ts'
import type { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { GroupCalls } from './group-calls.ts'
import type { Command, StatusResponse, SurveyParts } from './survey.ts'

const [MAPPED, DIRECT] = ['127.0.0.1:21921', '127.0.0.1:10921']

const STATUS = {
  clusterName: 'c',
  group: 'b',
  address: MAPPED,
  machine: '',
  zone: '',
  isLeader: true,
  leader: MAPPED,
  isJoined: true,
  isCleared: true,
  keeper: 'b',
  position: { clusterId: 'x', revision: 1, head: 1, epoch: '', pruned: 0 },
  applied: 1,
  problem: '',
}

/** Asks a group of one broker, whose direct address the NameServers tell during the call. */
async function ask(
  isMappedOpen: boolean,
): Promise<{ answer: StatusResponse | undefined; dialled: string[] }> {
  const host = testHost()
  const route = {
    brokerDatas: [{ cluster: 'c', brokerName: 'b', brokerAddrs: { 0: MAPPED } }],
    queueDatas: [],
  }
  const dialled: string[] = []
  let way = MAPPED
  const client: SurveyParts['client'] = Object.assign(Object.create(null), {
    direct: { addressesToTry: () => [way] },
    invoke: async (_address: string, { code }: Command) => {
      const isRoute = code === RequestCode.GET_ROUTEINFO_BY_TOPIC
      if (isRoute) way = DIRECT
      else dialled.push(way)
      if (way === MAPPED && !isMappedOpen) throw new MqError('connectionLost', 'ECONNREFUSED')
      return { code: ResponseCode.SUCCESS, body: Buffer.from(JSON.stringify(isRoute ? route : STATUS)) }
    },
  })
  const copy: EntryLog = Object.assign(Object.create(null), {
    get: () => ({ members: [{ address: MAPPED }] }),
  })
  const parts = { host, client, scope: new Scope(host.clock), namesrvAddrs: ['n:1', 'n:2'], clusterName: 'c' }
  const answers = await new GroupCalls(parts, () => copy).statusesOf('b')
  return { answer: answers.get(MAPPED), dialled }
}

describe('GroupCalls behind a port mapping', () => {
  it('asks again at the direct address if the mapped one refuses', async () => {
    const { answer, dialled } = await ask(false)
    assert.deepEqual([typeof answer, dialled], ['object', [MAPPED, DIRECT]])
  })

  it('keeps a status from the mapped address', async () => {
    const { answer, dialled } = await ask(true)
    assert.deepEqual([typeof answer, dialled], ['object', [MAPPED]])
  })
})
