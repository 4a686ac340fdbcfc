#include <algorithm>
#include <optional>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/yaml.h>

#include "base/parse.h"
#include "base/text/ascii.h"
#include "base/text_encoding.h"
#include "config/sources.h"

namespace kvstore::config {
namespace {

// Settings are three levels deep at most; anything deeper is a mistake, and a bound on recursion.
constexpr int kDepthMax = 4;
// Of the text outside comment lines. yaml-cpp needs up to 250 bytes of memory for each byte.
constexpr std::size_t kSettingsBytesMax = 64U << 10U;

std::string place_of(const YAML::Mark& mark, std::string_view file) {
    return std::string(file) + ":" + std::to_string(mark.line + 1) + ":" +
           std::to_string(mark.column + 1);
}

// Names the blanks that no editor shows and that are a frequent cause of errors. YAML may stumble
// over them only in the next line.
std::string hidden_cause(std::string_view text) {
    for (std::size_t line_number = 1; !text.empty(); ++line_number) {
        const std::string_view line = take_until(text, '\n');
        const std::string place = " in line " + std::to_string(line_number);
        if (line.substr(0, line.find_first_not_of(" \t")).contains('\t')) {
            return "; there is a tab" + place + ": indent with spaces";
        }
        if (line.contains("\xc2\xa0")) {
            return "; there is a no-break space" + place;
        }
    }
    return "";
}

std::string unknown_key(std::string_view name) {
    std::vector<std::string_view> names;
    for (const Setting& setting : settings()) {
        names.push_back(setting.name);
    }
    const std::string_view near = nearest_spelling(name, names);
    std::string message = "unknown setting '" + std::string(name) + "'";
    if (!near.empty()) {
        message += "; did you mean '" + std::string(near) + "'?";
    }
    return message;
}

// Whether there are settings below `name`, as "limits" has.
bool is_section(std::string_view name) {
    return std::ranges::any_of(settings(), [name](const Setting& setting) {
        return setting.name.size() > name.size() && setting.name.starts_with(name) &&
               setting.name[name.size()] == '.';
    });
}

std::size_t count_bytes_outside_comments(std::string_view text) {
    std::size_t count = 0;
    while (!text.empty()) {
        text.remove_prefix(std::min(text.find_first_not_of(" \t\r\n"), text.size()));
        const std::string_view line = text.substr(0, text.find('\n'));
        count += line.starts_with('#') ? 0 : line.size();
        text.remove_prefix(line.size());
    }
    return count;
}

// yaml-cpp reads a stray comma as an empty document without consuming it, so YAML::LoadAll() would
// collect documents until memory runs out.
class StallFinder : public YAML::EventHandler {
public:
    // Returns: the place where the parser makes no progress. Throws what the parser throws.
    static std::optional<YAML::Mark> find(const std::string& text) {
        std::istringstream stream(text);
        YAML::Parser parser(stream);
        StallFinder finder;
        for (int before = -1; parser.HandleNextDocument(finder); before = finder.start_.pos) {
            if (finder.start_.pos == before) {
                return finder.start_;
            }
        }
        return std::nullopt;
    }

private:
    using Mark = YAML::Mark;
    using Style = YAML::EmitterStyle::value;

    void OnDocumentStart(const Mark& mark) override { start_ = mark; }
    void OnDocumentEnd() override {}
    void OnNull(const Mark& /*mark*/, YAML::anchor_t /*anchor*/) override {}
    void OnAlias(const Mark& /*mark*/, YAML::anchor_t /*anchor*/) override {}
    void OnScalar(const Mark& /*mark*/,
                  const std::string& /*tag*/,
                  YAML::anchor_t /*anchor*/,
                  const std::string& /*value*/) override {}
    void OnSequenceStart(const Mark& /*mark*/,
                         const std::string& /*tag*/,
                         YAML::anchor_t /*anchor*/,
                         Style /*style*/) override {}
    void OnSequenceEnd() override {}
    void OnMapStart(const Mark& /*mark*/,
                    const std::string& /*tag*/,
                    YAML::anchor_t /*anchor*/,
                    Style /*style*/) override {}
    void OnMapEnd() override {}

    Mark start_;
};

class YamlReader {
public:
    YamlReader(Config& config, std::string_view file) : config_(config), file_(file) {}

    Status read(const YAML::Node& map, const std::string& prefix, int depth) {
        if (depth > kDepthMax) {
            return invalid(map.Mark(), "nested too deeply");
        }
        for (const auto& item : map) {
            if (!item.first.IsScalar()) {
                return invalid(item.first.Mark(), "a key must be plain text");
            }
            const std::string name = prefix + item.first.Scalar();
            const Setting* const setting = find_setting(name);
            if (item.second.IsMap() && (setting == nullptr || !setting->syntax.is_map)) {
                KVSTORE_TRY_OK(read(item.second, name + ".", depth + 1));
            } else if (!item.second.IsNull() || !is_section(name)) {
                KVSTORE_TRY_OK(set(name, item.first.Mark(), item.second));
            }
        }
        return {};
    }

private:
    Status set(const std::string& name, const YAML::Mark& mark, const YAML::Node& value) {
        const Setting* setting = find_setting(name);
        if (setting == nullptr) {
            return invalid(mark, unknown_key(name));
        }
        const bool is_list = value.IsSequence() && setting->syntax.is_list;
        const bool is_map = !value.IsScalar() && setting->syntax.is_map;
        if (!value.IsScalar() && !is_list && !is_map) {
            return invalid(mark, name + " expects one value");
        }
        KVSTORE_TRY(
            const std::string text,
            is_list ? join_list(name, value) : (is_map ? YAML::Dump(value) : value.Scalar()));
        if (!seen_.insert(name).second) {
            return invalid(mark, name + " is set twice");
        }
        const std::string place = place_of(mark, file_);
        return setting->apply(config_, text, place).with_context(place + ": " + name);
    }

    [[nodiscard]] Result<std::string> join_list(const std::string& name,
                                                const YAML::Node& list) const {
        std::string text;
        for (const YAML::Node& item : list) {
            if (!item.IsScalar()) {
                return invalid(item.Mark(),
                               name + " expects a list of plain values; put this item in quotes");
            }
            text += (text.empty() ? "" : ",") + item.Scalar();
            // Aliases can repeat a long item many times.
            if (text.size() > kSettingsBytesMax) {
                return invalid(list.Mark(), name + " is longer than 64 KiB");
            }
        }
        return text;
    }

    [[nodiscard]] Status invalid(const YAML::Mark& mark, std::string_view what) const {
        return {Code::kInvalidArgument, place_of(mark, file_) + ": " + std::string(what)};
    }

    Config& config_;
    std::string_view file_;
    std::set<std::string> seen_;
};

}  // namespace

Status apply_yaml(Config& config, std::string_view content, std::string_view file) {
    constexpr std::size_t kSizeMax = 1U << 20U;
    if (content.size() > kSizeMax) {
        return {Code::kInvalidArgument, std::string(file) + ": larger than 1 MiB"};
    }
    const auto text = to_plain_text(content);
    if (!text) {
        return {Code::kInvalidArgument, std::string(file) + ": damaged UTF-16; save it as UTF-8"};
    }
    if (count_bytes_outside_comments(*text) > kSettingsBytesMax) {
        return {Code::kInvalidArgument,
                std::string(file) + ": more than 64 KiB of settings; is it the right file?"};
    }
    try {
        if (const auto stall = StallFinder::find(*text)) {
            return {Code::kInvalidArgument,
                    place_of(*stall, file) +
                        ": unexpected character; remove it, or put the value in quotes"};
        }
        std::vector<YAML::Node> documents = YAML::LoadAll(*text);
        while (!documents.empty() && documents.back().IsNull()) {
            documents.pop_back();
        }
        if (documents.empty()) {
            return {};
        }
        const YAML::Node& root = documents.front();
        if (documents.size() > 1) {
            return {Code::kInvalidArgument,
                    place_of(documents[1].Mark(), file) +
                        ": found a second YAML document; only one is allowed"};
        }
        if (!root.IsMap()) {
            return {Code::kInvalidArgument,
                    place_of(root.Mark(), file) + ": write settings as 'name: value'"};
        }
        return YamlReader(config, file).read(root, "", 0);
    } catch (const YAML::Exception& exception) {
        return {Code::kInvalidArgument,
                place_of(exception.mark, file) + ": " + exception.msg + hidden_cause(*text)};
    }
}

}  // namespace kvstore::config
