import type { Connection } from '../base/host.ts'
import { flag, type InputOf, type Option, text } from './option.ts'

/** The source or the target of an import. Each side has its own credentials and certificate authorities. */
export type ImportSide = 'source' | 'target'

export interface Login {
  readonly user: string
  readonly password: string
}

/** HTTP and AMQP clients for importing from RabbitMQ. The `server` folder implements them. */
export interface RabbitmqLinks {
  /** Returns the credentials for the import's source or target, read from environment variables. */
  loginOf(side: ImportSide): Login | undefined
  /** Sends an HTTP GET, or a POST if there is a body. Follows no redirects. */
  request(
    side: ImportSide,
    url: URL,
    login: Login,
    body?: Buffer,
  ): Promise<{ readonly status: number; readonly body: Buffer }>
  /** Connects to the AMQP port of the source. */
  connect(url: URL): Promise<Connection>
}

export const DEFAULT_API_URL = 'http://localhost:15672'

export const apiOptions: Record<'api' | 'vhost', Option<string | undefined>> = {
  api: text('url', `TernMQ's amqpManagementPort. Default: ${DEFAULT_API_URL}`),
  vhost: text('name', 'only the content of this virtual host, without users. It must exist'),
}

export const rabbitmqOptions = {
  ...apiOptions,
  take: flag("also move the messages of RabbitMQ's queues. This removes them there"),
  ignoreDeliveryLimit: flag(
    'with --take: also read quorum queues that can drop messages if this command is killed',
  ),
  ignoreDifferences: flag('only warn of queues whose limits in TernMQ can drop messages that RabbitMQ keeps'),
  sourceAmqp: text(
    'url',
    "RabbitMQ's AMQP port for --take. Default: the port that it reports, at the host of the source",
  ),
}

export type UrlImport = InputOf<typeof rabbitmqOptions> & {
  readonly source: string
  readonly dryRun: boolean
  readonly skipUsers: boolean
}
