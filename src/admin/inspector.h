// The facts about a node that only the server as a whole knows.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kvstore::admin {

// Holds no key, value or secret, so that it can be given to others.
struct NodeReport {
    struct Setting {
        std::string_view name;
        std::optional<std::string> value;  // nullopt: withheld
        bool is_default = false;
    };

    std::vector<Setting> settings;
    std::string kernel;
    std::string log;  // the latest lines, each a JSON object
};

// Runs on   The main core. Nothing here waits, so a node in trouble still answers.
class Inspector {
public:
    // Brings the metrics up to date that are computed for each scrape.
    virtual void refresh_metrics() = 0;
    // The series that exist while a keyspace serves the etcd API, in the Prometheus text format.
    [[nodiscard]] virtual std::string expose_etcd_metrics() = 0;
    [[nodiscard]] virtual NodeReport report() = 0;

protected:
    ~Inspector() = default;
};

}  // namespace kvstore::admin
