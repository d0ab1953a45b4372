import { installMosquitto } from '#ternmq/test/harness/mosquitto.ts'
import { SuiteKit } from '../../client-kit/suite-kit.mjs'
import { bridgeChecks } from '../mosquitto/bridge.mjs'
import { commandChecks } from '../mosquitto/commands.mjs'
import { applicationChecks } from '../mqttjs/applications.mjs'
import { certificateChecks, certificateFiles } from '../mqttjs/certificates.mjs'
import { chromiumChecks } from '../mqttjs/chromium.mjs'
import { connectionChecks } from '../mqttjs/connections.mjs'
import { messageChecks } from '../mqttjs/messages.mjs'
import { restartChecks } from '../mqttjs/restart.mjs'
import { retainedChecks } from '../mqttjs/retained.mjs'
import { Scene } from '../mqttjs/scene.mjs'
import { sessionChecks } from '../mqttjs/sessions.mjs'
import { nameChecks, namesOnly, reloadChecks, userChecks, userFiles } from '../mqttjs/users.mjs'
import { installNodeRed, nodeRedChecks } from '../node-red/flows.mjs'
import { withBroker } from './brokers.mjs'

const kit = new SuiteKit({ folder: 'test/mqtt', withBroker, Scene })

const mqttjsChecks = {
  ...connectionChecks,
  ...sessionChecks,
  ...messageChecks,
  ...retainedChecks,
  ...applicationChecks,
}

export const suites = [
  kit.scenes('mqttjs', mqttjsChecks),
  kit.java('java', 'PahoChecks'),
  { ...kit.scenes('follower', mqttjsChecks, { shape: 'raft' }), isTernmqOnly: true },
  { ...kit.scenes('failover', restartChecks, { shape: 'raft' }), isTernmqOnly: true },
  kit.python('paho'),
  kit.scenes('chromium', chromiumChecks),
  { ...kit.scenes('node-red', nodeRedChecks), needs: [installNodeRed] },
  { ...kit.scenes('mosquitto', { ...commandChecks, ...bridgeChecks }), needs: [installMosquitto] },
  { ...kit.scenes('users', userChecks, { setup: userFiles }), needs: [installMosquitto] },
  { ...kit.scenes('reload', reloadChecks, { setup: userFiles }), needs: [installMosquitto] },
  {
    ...kit.scenes('reload-group', reloadChecks, { setup: userFiles, shape: 'raft' }),
    needs: [installMosquitto],
    isTernmqOnly: true,
  },
  kit.scenes('names', nameChecks, { setup: namesOnly }),
  kit.scenes('certificates', certificateChecks, { setup: certificateFiles }),
  kit.scenes('restart', restartChecks),
]
