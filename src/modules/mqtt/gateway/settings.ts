import {
  advertisedAddressSetting,
  dynamic,
  flag,
  integer,
  type Setting,
  type ValuesOf,
} from '../../../base/setting.ts'
import { originsSetting } from '../../../transport/websocket/origins.ts'
import { deviceSettings } from '../model/devices/device-settings.ts'
import { NO_EXPIRY_SECONDS } from '../model/types/client.ts'
import { DEFAULT_LIMITS, type SessionLimits } from '../model/types/limits.ts'

const dynamicCountSetting = (fallback: number, min: number, max: number, about: string): Setting<number> =>
  dynamic(integer(fallback, { min, max }, about))

export const mqttSettings = {
  advertisedMqttAddress: advertisedAddressSetting(
    'host:port that the tools show for MQTT clients. Empty: the host that other clients get, and mqttListenPort',
    'localhost:21883',
  ),
  mqttListenPort: integer(
    -1,
    { min: -1, max: 65_535 },
    'port for MQTT clients, usually 1883. 0: any free port. -1: none',
  ),
  mqttTlsListenPort: integer(
    -1,
    { min: -1, max: 65_535 },
    'port for MQTT clients that accepts only TLS, usually 8883. -1: none',
  ),
  mqttWebSocketPort: integer(
    -1,
    { min: -1, max: 65_535 },
    'further port for MQTT clients, usually 9001. All MQTT ports accept WebSocket. -1: none',
  ),
  mqttWebSocketOrigins: originsSetting('MQTT'),
  ...deviceSettings,
  mqttBacklogBytesMax: dynamic(
    integer(
      DEFAULT_LIMITS.backlogBytesMax,
      { min: 1, max: Number.MAX_SAFE_INTEGER, unit: 'bytes' },
      'size of the payloads that wait for one MQTT session or shared subscription. Newer messages are dropped',
    ),
  ),
  mqttBacklogMax: dynamicCountSetting(
    DEFAULT_LIMITS.backlogCountMax,
    1,
    1e9,
    'messages that wait for one MQTT session or shared subscription. Newer ones are dropped',
  ),
  mqttClientIdLengthMax: dynamicCountSetting(1024, 23, 65_535, 'characters of an MQTT client id'),
  mqttInFlightMax: dynamicCountSetting(
    DEFAULT_LIMITS.inFlightMax,
    1,
    65_535,
    'unacknowledged messages to one MQTT client, unless its Receive Maximum is lower',
  ),
  mqttKeepAlivePercent: dynamicCountSetting(
    150,
    0,
    10_000,
    'how long an MQTT client may be silent, in percent of its keep-alive. 0: no limit',
  ),
  mqttKeepAliveSecondsMax: dynamicCountSetting(
    0,
    0,
    65_535,
    'Server Keep Alive for MQTT 5 clients that ask for a longer time, or for none. 0: no limit',
  ),
  mqttLevelsMax: dynamicCountSetting(DEFAULT_LIMITS.levelsMax, 8, 1024, 'levels of an MQTT topic or filter'),
  mqttMergeOverlaps: dynamic(
    flag(
      false,
      'send one copy with all subscription identifiers if filters of an MQTT client overlap. Node-RED drops such messages',
    ),
  ),
  mqttPacketBytesMax: dynamic(
    integer(
      2 ** 28,
      { min: 128, max: 2 ** 28, unit: 'bytes' },
      'size of a packet from an MQTT client, unless maxMessageSize is lower',
    ),
  ),
  mqttQos0BacklogMax: dynamicCountSetting(
    DEFAULT_LIMITS.qos0BacklogMax,
    0,
    1e9,
    'backlog of a connected MQTT client at which messages with QoS 0 are dropped',
  ),
  mqttQos2InFlightMax: dynamicCountSetting(
    20,
    1,
    65_535,
    'unfinished messages with QoS 2 to one MQTT 3 client. A Mosquitto bridge drops those above its max_inflight_messages',
  ),
  mqttReceiveMax: dynamicCountSetting(
    65_535,
    1,
    65_535,
    'Receive Maximum of the broker: unacknowledged messages from one MQTT 5 client',
  ),
  mqttReceivedAliasesMax: dynamicCountSetting(
    64,
    0,
    65_535,
    'topic aliases that one MQTT 5 client may define',
  ),
  mqttRetainedMax: dynamicCountSetting(DEFAULT_LIMITS.retainedMax, 0, 16e6, 'retained MQTT messages'),
  mqttSentAliasesMax: dynamicCountSetting(
    0,
    0,
    65_535,
    'topic aliases that the broker defines for one MQTT 5 client, if the client allows them',
  ),
  mqttSessionExpirySecondsMax: dynamicCountSetting(
    NO_EXPIRY_SECONDS,
    0,
    NO_EXPIRY_SECONDS,
    `how long an MQTT session may outlast its connection. ${NO_EXPIRY_SECONDS}: no limit`,
  ),
  mqttSessionsMax: dynamicCountSetting(
    DEFAULT_LIMITS.sessionsMax,
    1,
    16e6,
    'MQTT sessions, connected or not',
  ),
  mqttStateBytesMax: dynamic(
    integer(
      DEFAULT_LIMITS.memoryBytesMax,
      { min: 1, max: Number.MAX_SAFE_INTEGER, unit: 'bytes' },
      'estimated memory of all MQTT sessions, subscriptions, wills and names of retained messages. New ones are refused',
    ),
  ),
  mqttSubscriptionsMax: dynamicCountSetting(
    DEFAULT_LIMITS.subscriptionsMax,
    1,
    16e6,
    'subscriptions of one MQTT session',
  ),
  mqttSysIntervalSeconds: dynamicCountSetting(
    10,
    0,
    86_400,
    'time between updates of the MQTT topics in $SYS/broker. 0: no updates',
  ),
  mqttWillGraceMs: dynamic(
    integer(
      DEFAULT_LIMITS.willGraceMs,
      { min: 0, max: 86_400_000, unit: 'ms' },
      'time for MQTT clients to return after a restart or leader change, before their wills are published',
    ),
  ),
}

export type MqttSettings = ValuesOf<typeof mqttSettings>

export function sessionLimitsOf(settings: MqttSettings): SessionLimits {
  return {
    levelsMax: settings.mqttLevelsMax,
    subscriptionsMax: settings.mqttSubscriptionsMax,
    backlogCountMax: settings.mqttBacklogMax,
    backlogBytesMax: settings.mqttBacklogBytesMax,
    qos0BacklogMax: settings.mqttQos0BacklogMax,
    inFlightMax: settings.mqttInFlightMax,
    sessionsMax: settings.mqttSessionsMax,
    retainedMax: settings.mqttRetainedMax,
    memoryBytesMax: settings.mqttStateBytesMax,
    mergesOverlaps: settings.mqttMergeOverlaps,
    willGraceMs: settings.mqttWillGraceMs,
  }
}
