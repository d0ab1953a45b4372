const SERVICE_VARIABLE_PATTERN = /_SERVICE_(HOST|PORT(_\w+)?)$|_PORT_\d+_(TCP|UDP|SCTP)(_\w+)?$/

/**
 * Whether Kubernetes injected this variable for a service. For a service named ternmq-namesrv it injects
 * TERNMQ_NAMESRV_PORT, which collides with a setting.
 */
export function isKubernetesVariable(name: string, value: string): boolean {
  return SERVICE_VARIABLE_PATTERN.test(name) || (name.endsWith('_PORT') && /^(tcp|udp|sctp):\/\//.test(value))
}
