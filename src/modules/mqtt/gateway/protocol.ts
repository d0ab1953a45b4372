import type { Protocol } from '../../contract/protocol.ts'
import { hasDeviceFiles, requiresLogin } from '../model/devices/device-settings.ts'
import { mqttDialect } from './dialect.ts'
import { MqttService } from './service.ts'
import { mqttSettings } from './settings.ts'

/** MQTT 3.1, 3.1.1 and 5. Its clients cannot be redirected, so followers proxy them to the leader. */
export const mqtt: Protocol<typeof mqttSettings> = {
  name: 'mqtt',
  title: 'MQTT',
  clients: 'MQTT clients',
  settings: mqttSettings,
  listener: {
    what: 'the listener for MQTT clients',
    portSetting: 'mqttListenPort',
    addressSetting: 'advertisedMqttAddress',
    morePorts: [
      { what: 'the TLS listener for MQTT clients', setting: 'mqttTlsListenPort', isTlsOnly: true },
      { what: 'the WebSocket listener for MQTT clients', setting: 'mqttWebSocketPort' },
    ],
    usual: { port: 1883, holders: 'another TernMQ or Mosquitto' },
    requiresLogin,
    readsTls: true,
  },
  dialect: mqttDialect,
  atFollower: 'proxy',
  crossesGroups: true,
  awaitsCommits: true,
  hasFiles: hasDeviceFiles,
  start: (context) => new MqttService(context),
}
