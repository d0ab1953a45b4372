import { join } from 'node:path'
import { SuiteKit } from '../../client-kit/suite-kit.mjs'
import { requireTools } from '../../connectors/runner/tools.mjs'
import { matrixSuite } from '../matrix/suite.mjs'
import { rheaChecks } from '../rhea/checks.mjs'
import { RheaScene } from '../rhea/scene.mjs'
import { stompChecks } from '../stomp/checks.mjs'
import { chromiumChecks } from '../stomp/chromium.mjs'
import { rabbitChecks } from '../stomp/rabbit-checks.mjs'
import { StompScene } from '../stomp/scene.mjs'
import { scheduleChecks } from '../stomp/schedules.mjs'
import { FOLDER, withBroker } from './brokers.mjs'

const kit = new SuiteKit({ folder: 'test/jms', withBroker })
const rheaKit = new SuiteKit({ folder: 'test/jms', withBroker, Scene: RheaScene })
const stompKit = new SuiteKit({ folder: 'test/jms', withBroker, Scene: StompScene })
const also = ['JmsChecks', 'ContentChecks']

export function suitesWith(kills) {
  const killing = { env: { KILLS: kills }, limitMs: (kills + 4) * 30_000 }
  return [
    kit.java('openwire', 'OpenWireChecks', { also }),
    kit.java('openwire5', 'OpenWireChecks', { also, jars: join(FOLDER, 'client5') }),
    {
      ...kit.java('users', 'UserChecks', { settings: { amqpDefinitionsFile: join(FOLDER, 'users.json') } }),
      isTernmqOnly: true,
    },
    kit.java('qpid', 'QpidChecks', { also }),
    { ...rheaKit.scenes('rhea', rheaChecks), isTernmqOnly: true },
    kit.java('mixed', 'MixedChecks'),
    matrixSuite,
    { ...stompKit.scenes('stomp', stompChecks), needs: [() => requireTools(['php'])] },
    stompKit.scenes('schedules', scheduleChecks),
    { ...stompKit.scenes('schedules-raft', scheduleChecks, { shape: 'raft' }), isTernmqOnly: true },
    { ...stompKit.scenes('rabbit-stomp', rabbitChecks, { hasManagement: true }), isForRabbitmq: true },
    kit.java('relay', 'RelayChecks'),
    { ...kit.scenes('chromium', chromiumChecks), isTernmqOnly: true },
    kit.java('kills', 'KillChecks', killing),
    { ...kit.java('leaders', 'KillChecks', { ...killing, shape: 'raft' }), isTernmqOnly: true },
  ]
}
