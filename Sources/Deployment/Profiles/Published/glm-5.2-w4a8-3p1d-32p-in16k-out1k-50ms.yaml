profile: glm-5.2-w4a8-3p1d-32p-in16k-out1k-50ms
extends: [glm-5.1-w4a8-16p-in3k5-out1k5-50ms]
