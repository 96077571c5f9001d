import type { KeyReport, KeyRequest } from '../../../base/requests.ts';
import type { WireStruct } from '../../protocol.ts';
import { wireInteger, wireText, wireTextMap } from '../../wire/codec.ts';
import { boolField, textField } from '../../wire/fields.ts';
import type { Command } from './command.ts';

/** Builds one of the four key commands. Clients read the reply body even after an error. */
export function keyCommand(action: KeyRequest['action']): Command {
  return {
    emptyBody: { Keys: null, Messages: new Map(), NumErr: 0, NumNodes: 0, NumResp: 0 },
    async run({ backend }, body) {
      const key = action === 'list' ? '' : textField(body, 'Key');
      const force = boolField(body, 'Force');
      const report = await backend.keys({ action, key, force });
      return { error: report.error ?? '', body: reportBody(report, action) };
    },
  };
}

/** Only `list` returns keys. The other actions send nil, as Go does. */
function reportBody(report: KeyReport, action: KeyRequest['action']): WireStruct {
  const keys = new Map([...report.keys].map(([key, nodes]) => [wireText(key), wireInteger(nodes)]));
  return {
    Keys: action === 'list' ? keys : null,
    Messages: wireTextMap(report.messages),
    NumErr: report.numErr,
    NumNodes: report.numNodes,
    NumResp: report.numResp,
  };
}
