#include "base/upgrade/feature.h"

#include <string>

namespace kvstore {

Status needs_upgrade(const Feature& feature, Code code) {
    return {code,
            std::string(feature.name) + (feature.is_plural ? " need" : " needs") +
                " cluster version " + std::to_string(feature.level.value()) +
                "; upgrade all nodes, then finalize the upgrade with `kvstore cluster upgrade`"};
}

}  // namespace kvstore
