const OF_SERVICE = /_SERVICE_(HOST|PORT(_\w+)?)$|_PORT_\d+_(TCP|UDP|SCTP)(_\w+)?$/

/**
 * Whether Kubernetes has set a variable, for a service in the namespace. Those of a service ternmq-namesrv
 * include TERNMQ_NAMESRV_PORT, which is the name of a setting.
 */
export function isOfKubernetes(name: string, value: string): boolean {
  return OF_SERVICE.test(name) || (name.endsWith('_PORT') && /^(tcp|udp|sctp):\/\//.test(value))
}
