profile: glm-5.2-w4a8-8p-in128k-out1k-prefix90-50ms
extends: [glm-5.1-w4a8-16p-in3k5-out1k5-50ms]
