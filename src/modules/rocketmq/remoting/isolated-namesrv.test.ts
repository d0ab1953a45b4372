import assert from 'node:assert/strict'
import { it } from 'node:test'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import { OWN_ROUTE_FIELDS } from '../../../protocol/frame/group-state.ts'
import type { HeaderScan } from '../../../protocol/frame/header-scan.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import type { RemotingConnection } from '../../../remoting/remoting-connection.ts'
import { IsolatedNamesrv } from './isolated-namesrv.ts'

it('an isolated NameServer closes only the connections of official clients, and silent ones', async () => {
  const clock = new VirtualClock(0)
  const open = new Map<string, RemotingConnection>()
  let isIsolated = false
  const namesrv = new IsolatedNamesrv(
    clock,
    () => isIsolated,
    () => open.values(),
  )
  const connect = (name: string, code?: number, fields: Record<string, string> = {}): void => {
    const connection = {
      lastActiveMs: clock.monoMs(),
      end: () => void open.delete(name),
    } as RemotingConnection
    open.set(name, connection)
    if (code)
      namesrv.classifyConnection(connection, {
        code,
        optionalText: (key: string) => fields[key],
      } as HeaderScan)
  }
  connect('silent')
  connect('java', RequestCode.GET_ROUTEINFO_BY_TOPIC)
  connect('own', RequestCode.GET_ROUTEINFO_BY_TOPIC, OWN_ROUTE_FIELDS)
  connect('broker', RequestCode.BROKER_HEARTBEAT)
  await clock.advance(1000)
  assert.equal(open.size, 4)
  isIsolated = true
  await clock.advance(1000)
  namesrv.stop()
  assert.deepEqual([...open.keys()], ['own', 'broker'])
})
