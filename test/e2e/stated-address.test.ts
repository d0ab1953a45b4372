import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { describe, it, type TestContext } from 'node:test'
import type { ToolOrigin } from '#ternmq/client/cluster/tool-origin.ts'
import { connectAs } from '#ternmq/client/connect.ts'
import { originKeyOf } from '#ternmq/protocol/frame/origin.ts'
import { decodeCommand, encodeCommand } from '#ternmq/protocol/frame/remoting-command.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { ResponseCode } from '#ternmq/protocol/frame/response-code.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'
import { GUARDED, INNER_SECRET, ROOT } from './guarded.ts'

type Credentials = typeof ROOT

/** Only stated; nothing connects to it. */
const OFFICE = '192.0.2.7'
const key = originKeyOf(INNER_SECRET)

const CHANGE = { code: RequestCode.UPDATE_BROKER_CONFIG, body: Buffer.from('fileReservedTime=5') }

/** @returns a function that changes a setting at an address, and returns `ok` or the error */
async function toolOf(t: TestContext, namesrv: string, origin: Omit<ToolOrigin, 'via'>, user?: Credentials) {
  const client = await connectAs({ via: 'dashboard', ...origin }, { namesrv, ...user })
  t.after(() => client.close())
  return (address: string): Promise<string> =>
    client.admin.ask(address, CHANGE).then(
      () => 'ok',
      (error: Error) => error.message,
    )
}

async function addUser(cli: TestCli, accessKey: string, from: string): Promise<Credentials> {
  await cli.json('acl', 'create-user', accessKey, '--password', 'a-secret')
  await cli.json('acl', 'grant', `User:${accessKey}`, '*', 'All', '--source-ips', from)
  return { accessKey, secretKey: 'a-secret' }
}

async function logged(cli: TestCli): Promise<string[]> {
  const rows = await cli.json<Record<string, string>[]>('broker', 'audit', '--request', 'CONFIG')
  const texts = rows.map(({ address, details, outcome, user = '-', via }) =>
    [user, via, address, outcome, /claimedAddress=\S+/.exec(details ?? '') ?? []].flat().join(' '),
  )
  return texts.sort()
}

describe('the address that a tool states (TERN_STATE_ORIGIN)', () => {
  it('replaces its own with a proof, also after a reconnect, and otherwise only reduces rights', async (t) => {
    const system = await TestSystem.start(t, { settings: GUARDED })
    const broker = `127.0.0.1:${system.brokerAddress.port}`
    const cli = new TestCli(system)
    cli.credentials = ROOT
    const [office, local] = [await addUser(cli, 'office', OFFICE), await addUser(cli, 'local', '127.0.0.1')]
    const tool = (origin: Omit<ToolOrigin, 'via'>, user: Credentials) =>
      toolOf(t, system.namesrv, origin, user)
    const proven = await tool({ address: OFFICE, key, isRequired: true }, office)
    assert.equal(await proven(broker), 'ok')
    await system.stopBroker()
    await system.startBroker()
    assert.equal(await proven(broker), 'ok')
    assert.match(
      await (await tool({ address: OFFICE, key }, local))(broker),
      /no permission .* from 192.0.2.7/,
    )
    const other = { address: OFFICE, key: originKeyOf('a-secret') }
    assert.match(await (await tool(other, office))(broker), /no permission .* from 127.0.0.1/)
    assert.match(await (await tool(other, local))(broker), /no permission .* from 192.0.2.7/)
    assert.equal(await (await tool(other, ROOT))(broker), 'ok')
    assert.deepEqual(await logged(cli), [
      'local dashboard 127.0.0.1 refused claimedAddress=192.0.2.7',
      'local dashboard 192.0.2.7 refused',
      'office dashboard 127.0.0.1 refused claimedAddress=192.0.2.7',
      'office dashboard 192.0.2.7 ok',
      'office dashboard 192.0.2.7 ok',
      'root dashboard 127.0.0.1 ok claimedAddress=192.0.2.7',
    ])
  })

  it('prevents changes of settings from another machine at a broker without users', async (t) => {
    const system = await TestSystem.start(t)
    const broker = `127.0.0.1:${system.brokerAddress.port}`
    const change = async (address: string) => (await toolOf(t, system.namesrv, { address }))(broker)
    assert.match(await change(OFFICE), /only be changed on the machine of the broker, not from 192.0.2.7/)
    assert.equal(await change('127.0.0.2'), 'ok')
    assert.deepEqual(await logged(new TestCli(system)), [
      '- dashboard 127.0.0.2 ok',
      '- dashboard 192.0.2.7 refused',
    ])
  })

  it('reaches each leader through a follower [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const [via, next] = group.followers
    assert.ok(via && next)
    const change = await toolOf(t, group.test.namesrv, { address: OFFICE })
    assert.match(await change(via.address), /not from 192.0.2.7/)
    await group.transfer(next)
    await group.settled()
    assert.match(await change(via.address), /not from 192.0.2.7/)
    assert.deepEqual(await logged(group.cli), [
      '- dashboard 192.0.2.7 refused',
      '- dashboard 192.0.2.7 refused',
    ])
  })

  it('is the only request to a server that does not know it, if it is required', async (t) => {
    const codes: number[] = []
    const server = createServer((socket) => {
      socket.on('error', () => socket.destroy())
      socket.on('data', (frame) => {
        const { code, opaque } = decodeCommand(frame)
        codes.push(code)
        socket.write(encodeCommand({ code: ResponseCode.REQUEST_CODE_NOT_SUPPORTED, opaque, flag: 1 }, 0))
      })
    }).listen(0, '127.0.0.1')
    t.after(() => void server.close())
    await once(server, 'listening')
    const system = await TestSystem.start(t)
    const change = await toolOf(t, system.namesrv, { address: OFFICE, isRequired: true })
    assert.match(
      await change(`127.0.0.1:${(server.address() as AddressInfo).port}`),
      /your rights depend on your address/,
    )
    assert.deepEqual(codes, [RequestCode.TERN_STATE_ORIGIN])
  })
})
