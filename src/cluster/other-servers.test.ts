import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SILENT_LOG } from '../base/silent-log.ts'
import { encodeClusterInfo, OWN_USERS_SETTING } from '../protocol/body/cluster-info.ts'
import { decodeCommand, EMPTY_BODY, encodeCommand } from '../protocol/frame/remoting-command.ts'
import { RequestCode } from '../protocol/frame/request-code.ts'
import { ResponseCode } from '../protocol/frame/response-code.ts'
import { OtherServers } from './other-servers.ts'

const INFO = encodeClusterInfo({
  brokerAddrTable: new Map(
    Object.entries({ self: 'Own', second: 'Own', foreign: 'Other' }).map(([brokerName, cluster]) => [
      brokerName,
      { brokerName, cluster, brokerAddrs: new Map([[0, brokerName]]), enableActingMaster: false },
    ]),
  ),
  clusterAddrTable: new Map(Object.entries({ Own: ['self', 'second'], Other: ['foreign'] })),
})
const ENTRY = { resource: 'Topic:a', actions: ['Sub'], decision: 'Allow' }
const BODIES: Readonly<Record<number, Buffer>> = {
  [RequestCode.GET_BROKER_CLUSTER_INFO]: INFO,
  [RequestCode.GET_NAMESRV_CONFIG]: Buffer.from(`${OWN_USERS_SETTING}=true`),
  [RequestCode.AUTH_GET_ACL]: Buffer.from(JSON.stringify({ policies: [{ entries: [ENTRY] }] })),
}

/** Removes a user's policies while the broker of another cluster gives this response. */
async function removeWith(foreign: { code: number; remark?: string }) {
  const result = { changed: [] as string[], warnings: 0 }
  const invoke = async (address: string, { code }: { code: number }) => {
    if (code === RequestCode.AUTH_DELETE_ACL) result.changed.push(address)
    const response = { code: ResponseCode.SUCCESS, opaque: 0, body: BODIES[code] ?? EMPTY_BODY }
    return decodeCommand(encodeCommand({ ...response, ...(address === 'foreign' ? foreign : {}) }))
  }
  const settings = { brokerClusterName: 'Own', brokerName: 'self' }
  const others = new OtherServers(
    {
      settings,
      catalogue: { isJoined: false, get: () => undefined },
      host: { log: { ...SILENT_LOG, warn: () => result.warnings++ } },
    },
    { client: { invoke }, namesrvAddrs: ['namesrv'], memberChanges: undefined, nodes: () => [] },
  )
  assert.deepEqual(await others.changePolicies(new Map([['ann', () => new Map()]]), false), [])
  return result
}

describe('a NameServer that another cluster uses', () => {
  it('keeps the policies of a user that the other cluster has, or may have', async () => {
    for (const code of [ResponseCode.SUCCESS, ResponseCode.NO_PERMISSION])
      assert.deepEqual(await removeWith({ code }), { changed: ['second'], warnings: 1 })
  })

  it('gets the change if the other cluster lacks the user', async () => {
    for (const response of [
      { code: ResponseCode.SYSTEM_ERROR, remark: 'The subject of User:ann is not exist.' },
      { code: ResponseCode.REQUEST_CODE_NOT_SUPPORTED },
    ])
      assert.deepEqual(await removeWith(response), { changed: ['namesrv', 'second'], warnings: 0 })
  })
})
