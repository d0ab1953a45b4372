import type { FastJson } from '../json/fastjson.ts'
import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields, readText, SHORT_BODY } from '../json/json-fields.ts'
import { type BrokerData, brokerDataJson, readBrokerData } from './topic-route-data.ts'

/**
 * Key in the response to GET_BROKER_RUNTIME_INFO with the address of another broker that has the
 * same name. A TernMQ extension, present only while there is such a broker.
 */
export const SAME_NAME_INFO = 'sameNameAt'

/** Runtime info key that lists, joined by spaces, the topics whose subscribers miss other brokers' queues. */
export const PARTLY_READ_INFO = 'partlyReadTopics'

/**
 * Beginning of keys in the runtime information of a broker, followed by the address of a NameServer
 * where it cannot register. The value is the reason. A TernMQ extension.
 */
export const UNREGISTERED_INFO = 'notRegisteredAt '

/** Field of a runtime info request. If `true`, TernMQ adds its own keys, which mqadmin should not print. */
export const EXTENDED_INFO = 'extended'

/** Prefix of keys in the runtime info of a TernMQ broker: `clients:grpc:GO` has the number of such clients. */
export const CLIENTS_INFO = 'clients:'

/** Key in the runtime info of a TernMQ broker: `host:port` that it registers. */
export const ADVERTISED_INFO = 'advertisedAddress'

/** Key in the runtime info of a TernMQ broker: an id that distinguishes its process from all others. */
export const START_ID_INFO = 'startId'

/** Key in the runtime info of a TernMQ broker: the value of its setting brokerPermission. */
export const PERMISSION_INFO = 'brokerPermission'

/** Key in the runtime info of a TernMQ broker: its release. */
export const TERNMQ_VERSION_INFO = 'ternmqVersion'

/**
 * NameServer namespace for brokers that cannot register because another broker has the same name.
 * Key: address; value: broker name. The entry of a killed broker remains.
 */
export const DUPLICATE_BROKERS_NAMESPACE = 'TERNMQ_KEPT_OUT'

/** Key in a NameServer's settings: `true` if it has users that no broker shares, and otherwise missing. */
export const OWN_USERS_SETTING = 'hasOwnUsers'

/** All brokers registered at a NameServer: the body of the response to GET_BROKER_CLUSTER_INFO. */
export interface ClusterInfo {
  /** The addresses of each broker group, by broker name. */
  readonly brokerAddrTable: ReadonlyMap<string, BrokerData>
  /** Broker names by cluster. */
  readonly clusterAddrTable: ReadonlyMap<string, readonly string[]>
}

/** Encodes cluster info. Broker ids are always written without quotes, like by the Java NameServer. */
export function encodeClusterInfo(info: ClusterInfo): Buffer {
  const brokers = new Map<FastJson, FastJson>()
  for (const [name, broker] of info.brokerAddrTable) brokers.set(name, brokerDataJson(broker, 'bare'))
  return fastJsonBytes({ brokerAddrTable: brokers, clusterAddrTable: info.clusterAddrTable })
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeClusterInfo(body: Buffer): ClusterInfo {
  const fields = JsonFields.ofLimitedBody(body, 'cluster info', SHORT_BODY)
  return {
    brokerAddrTable: fields.table('brokerAddrTable', (value, path) =>
      readBrokerData(new JsonFields(value, path)),
    ),
    clusterAddrTable: fields.table('clusterAddrTable', (value, path) =>
      new JsonFields({ names: value }, path).texts('names'),
    ),
  }
}

/** All processes with one broker name: the response to GET_BROKER_MEMBER_GROUP. */
export interface BrokerMemberGroup {
  readonly cluster: string
  readonly brokerName: string
  /** Addresses by broker id. */
  readonly brokerAddrs: ReadonlyMap<number, string>
}

/** Encodes the response to GET_BROKER_MEMBER_GROUP. */
export function encodeBrokerMemberGroup(group: BrokerMemberGroup): Buffer {
  const { brokerAddrs, brokerName, cluster } = group
  return fastJsonBytes({ brokerMemberGroup: { brokerAddrs, brokerName, cluster } })
}

/** @throws MqError badBody if a field is missing or has the wrong type */
export function decodeBrokerMemberGroup(body: Buffer): BrokerMemberGroup {
  const fields = JsonFields.ofBody(body, 'broker member group').object('brokerMemberGroup')
  return {
    cluster: fields.text('cluster', ''),
    brokerName: fields.text('brokerName', ''),
    brokerAddrs: fields.numberedTable('brokerAddrs', readText),
  }
}

/** The highest feature level of a NameServer with its own users, among its settings. Missing before 0.13.0. */
export const FEATURE_LEVEL_SETTING = 'featureLevelMax'
