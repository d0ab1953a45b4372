import type { ClientConnection } from '../../protocol/body/client-connection.ts'
import { type Lines, type Output, type Row, table } from '../verb.ts'

export const CLIENT_COLUMNS = ['clientId', 'clientAddr', 'language', 'version', 'protocol']

/** A client in a table. */
export interface ClientRow {
  readonly connection: ClientConnection
  /** Additional cells for the client's row. */
  readonly cells?: Row
}

/** Builds a table of clients. It shows a 5.x client's version as text; in JSON, `version` is always a number. */
export function clientTable(clients: readonly ClientRow[], columns: readonly string[], note?: Lines): Output {
  const jsonRows = clients.map(({ cells, connection }): Row => {
    const { clientAddr, clientId, language, protocol = 'remoting', version, versionText } = connection
    return {
      ...cells,
      clientId,
      clientAddr,
      language,
      version,
      protocol,
      ...(versionText && { versionText }),
    }
  })
  const rows = jsonRows.map((row, index) => ({
    ...row,
    version: clients[index]?.connection.versionText ?? row.version,
  }))
  return { ...table(rows, columns, note), jsonRows }
}
