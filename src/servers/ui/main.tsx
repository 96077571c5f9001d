import { render } from 'preact';
import { keepAddress } from './data/address.ts';
import { keepUp } from './data/live.ts';
import { keepTab } from './data/tab.ts';
import { App } from './view/app.tsx';
import { showMarks } from './view/text-marks.ts';

keepAddress();
keepTab();
showMarks();
const root = document.getElementById('page');
if (root !== null) render(<App />, root);
await keepUp();
