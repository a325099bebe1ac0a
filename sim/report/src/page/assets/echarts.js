// The parts of Apache ECharts that the page uses. build.sh bundles this file into echarts.min.js.
import {init, use} from 'echarts/core';
import {CustomChart, LineChart, ScatterChart} from 'echarts/charts';
import {DataZoomInsideComponent, GridComponent, TooltipComponent} from 'echarts/components';
import {CanvasRenderer} from 'echarts/renderers';

use([CustomChart, LineChart, ScatterChart, DataZoomInsideComponent, GridComponent, TooltipComponent, CanvasRenderer]);

export {init};
