#pragma once
#include "async/all_of.h"
